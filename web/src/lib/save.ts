// Hands files to the browser as downloads; a picture of the page as an SVG file that looks the same anywhere.

/** The style properties that affect shapes and text. */
const STYLES = [
  "fill",
  "stroke",
  "stroke-width",
  "stroke-dasharray",
  "stroke-linejoin",
  "paint-order",
  "font-family",
  "font-size",
  "font-weight",
  "text-anchor",
];

/** The picture as a standalone file, with the page's styles inlined in its elements. */
export function standalone(svg: SVGSVGElement): string {
  const copy = svg.cloneNode(true) as SVGSVGElement;
  const copies = copy.querySelectorAll<SVGElement>("*");
  svg.querySelectorAll("*").forEach((element, i) => {
    const computed = getComputedStyle(element);
    for (const name of STYLES) copies[i]?.style.setProperty(name, computed.getPropertyValue(name));
    copies[i]?.removeAttribute("class");
  });
  copy.removeAttribute("class");
  copy.style.background = getComputedStyle(document.documentElement).backgroundColor;
  return new XMLSerializer().serializeToString(copy);
}

export const svgFile = (svg: SVGSVGElement, name: string): File => new File([standalone(svg)], `${name}.svg`);

/** How long a browser may take to begin with a download, ms. */
const TAKEN = 60_000;

export function save(file: File): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(file);
  link.download = file.name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), TAKEN);
}
