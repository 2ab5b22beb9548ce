//! `cargo xtask image`: the OCI image. It has no base image: only the program, the libraries that it loads, and the authorities that it
//! trusts. So nothing is pulled.

use crate::process::{cargo, command, exists, openssl, sh, target};
use anyhow::{Context, Result, ensure};
use std::fs;
use std::path::{Path, PathBuf};

/// Where OpenSSL looks for the certificates of public authorities on Debian and its kin, and on Fedora and its kin.
const AUTHORITIES: [&str; 2] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"];

const CONTAINERFILE: &str = r#"FROM scratch
COPY root/ /
COPY --chown=65532:65532 own/ /
ENV PATH=/usr/local/bin HOME=/home/perjury PERJURY_STORE=/store SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt
USER 65532:65532
WORKDIR /home/perjury
VOLUME /store
EXPOSE 8080
HEALTHCHECK --interval=30s --timeout=10s CMD ["/usr/local/bin/perjury", "serve", "--health"]
ENTRYPOINT ["/usr/local/bin/perjury"]
CMD ["serve", "--bind", "0.0.0.0:8080"]
"#;

/// What goes into the image, and its name.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// The image's name.
    #[arg(long, default_value = "perjury")]
    tag: String,
    /// Take this program instead of a new release build.
    #[arg(long)]
    program: Option<PathBuf>,
}

/// Builds the image with Podman, or else with Docker.
pub(crate) fn build(args: &Args) -> Result<()> {
    // Podman's own format has no place for a health check.
    let builders: [&[&str]; 2] = [&["podman", "build", "--format", "docker"], &["docker", "build"]];
    let builder = builders
        .into_iter()
        .find(|words| exists(words[0]))
        .context("the image needs Podman or Docker")?;
    if args.program.is_none() {
        openssl()?;
        sh(&cargo(), &["build", "--release", "--locked", "--package", "perjury"])?;
    }
    let program = args.program.clone().unwrap_or_else(|| target("release").join("perjury"));
    let context = tempfile::tempdir()?;
    fill(context.path(), &program)?;
    let (folder, file) = (context.path().to_string_lossy(), context.path().join("Containerfile"));
    fs::write(&file, CONTAINERFILE)?;
    sh(
        builder[0],
        &[&builder[1..], &["--tag", &args.tag, "--file", &file.to_string_lossy(), &folder]]
            .concat(),
    )?;
    println!(
        "try it: {} run --rm --publish 127.0.0.1:8080:8080 {} demo --bind 0.0.0.0:8080",
        builder[0], args.tag
    );
    Ok(())
}

/// A file that the program loads.
struct Library {
    on_host: PathBuf,
    in_image: PathBuf,
}

/// The files in the output of `ldd`. The image has no `ld.so.cache`, so every library goes into the folder of the C library, which
/// the loader always searches. Only the loader itself keeps its path.
fn libraries(listed: &str) -> Result<Vec<Library>> {
    let path =
        |line: &str| line.split_whitespace().find(|word| word.starts_with('/')).map(PathBuf::from);
    let libc = listed.lines().find(|line| line.trim_start().starts_with("libc.so")).and_then(path);
    let libc = libc.context("ldd lists no C library")?;
    let library = |line: &str| {
        let on_host = path(line)?;
        let in_image = match line.split_once("=>") {
            Some((name, _)) => libc.with_file_name(name.trim()),
            None => on_host.clone(),
        };
        Some(Library { on_host, in_image })
    };
    Ok(listed.lines().filter_map(library).collect())
}

/// Writes the image's files: root's into `root`, and the user's into `own`.
fn fill(context: &Path, program: &Path) -> Result<()> {
    let copy = |from: &Path, to: &str| -> Result<()> {
        let to = context.join("root").join(to.trim_start_matches('/'));
        fs::create_dir_all(to.parent().context("a file has a folder")?)?;
        fs::copy(from, to).map(drop).with_context(|| format!("cannot copy {}", from.display()))
    };
    copy(program, "/usr/local/bin/perjury")?;
    let listed = command("ldd", &[&program.to_string_lossy()]).output()?;
    ensure!(listed.status.success(), "ldd cannot list the libraries of {}", program.display());
    for library in libraries(&String::from_utf8_lossy(&listed.stdout))? {
        copy(&library.on_host, &library.in_image.to_string_lossy())?;
    }
    let trusted = AUTHORITIES.iter().map(Path::new).find(|path| path.exists());
    copy(
        trusted
            .context("this system has no certificates of authorities: install ca-certificates")?,
        AUTHORITIES[0],
    )?;
    fs::write(
        context.join("root/etc/passwd"),
        "perjury:x:65532:65532::/home/perjury:/sbin/nologin\n",
    )?;
    fs::write(context.join("root/etc/group"), "perjury:x:65532:\n")?;
    for folder in ["store", "tmp", "home/perjury"] {
        fs::create_dir_all(context.join("own").join(folder))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_library_from_an_unusual_folder_goes_beside_the_c_library() {
        let listed = "\tlinux-vdso.so.1 (0x1)\n\tlibgcc_s.so.1 => /opt/toolchain/libgcc_s.so.1 (0x2)\n\
                      \tlibc.so.6 => /lib64/libc.so.6 (0x3)\n\t/lib/ld-linux-aarch64.so.1 (0x4)\n";
        let in_image =
            Vec::from_iter(libraries(listed).unwrap().into_iter().map(|one| one.in_image));
        let expected = ["/lib64/libgcc_s.so.1", "/lib64/libc.so.6", "/lib/ld-linux-aarch64.so.1"];
        assert_eq!(in_image, expected.map(PathBuf::from));
    }
}
