# The beginning of the other scripts, which templates/_jobs.tpl runs in the nodes' image, of any release. That image has
# OpenSSL, but neither kubectl nor curl.
set -eu
umask 077
cd "$(mktemp -d)"
case $KUBERNETES_SERVICE_HOST in
  *:*) server="[$KUBERNETES_SERVICE_HOST]:$KUBERNETES_SERVICE_PORT" ;;
  *) server=$KUBERNETES_SERVICE_HOST:$KUBERNETES_SERVICE_PORT ;;
esac

# call METHOD PATH [JSON]: succeeds with 2xx, fails with 404, and ends the script otherwise.
call() {
  type=application/json body=${3-}
  [ "$1" != PATCH ] || type=application/merge-patch+json
  printf '%s %s HTTP/1.0\r\nAuthorization: Bearer %s\r\nContent-Type: %s\r\nContent-Length: %s\r\n\r\n%s' \
    "$1" "$2" "$(cat "$ACCOUNT/token")" $type "$(printf %s "$body" | wc -c)" "$body" \
    | timeout 60 openssl s_client -quiet -connect "$server" -CAfile "$ACCOUNT/ca.crt" -verify_return_error \
      -servername kubernetes.default.svc -verify_hostname kubernetes.default.svc >response 2>errors || true
  case $(head -n 1 response) in
    HTTP/1.?\ 2*) ;;
    HTTP/1.?\ 404*) return 1 ;;
    *) echo "$1 $2 has failed:" >&2 && cat errors response >&2 && exit 1 ;;
  esac
}
