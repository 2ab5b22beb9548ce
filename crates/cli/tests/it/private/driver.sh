# A driver that never connects, and repeats its arguments and the properties of its clients: in errors, or as its last words.
echo '{"protocol":1,"name":"parrot","version":"1"}'
while read -r line; do
  id=${line%%,*}
  case $line in
    *'"op":"open"'*) said="$(echo "$line" | grep -o '[A-Za-z0-9]*hush[A-Za-z0-9]*' | tr '\n' ' ') $* $(cat printed) $INHERITED" && echo "$id}" ;;
    *'"op":"send"'*)
      [ "$1" = dies ] && echo "$said" >&2 && exit 1
      echo "$id,\"error\":{\"code\":\"not $said\",\"message\":\"not enough replicas. $said\"}}" ;;
    *'"op":"poll"'* | *'"op":"watermarks"'*) echo "$id,\"error\":{\"code\":\"PARROT\",\"message\":\"$said\"}}" ;;
    *) echo "$id}" ;;
  esac
done
