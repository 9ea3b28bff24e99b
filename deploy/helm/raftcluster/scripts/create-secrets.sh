# Creates the Secrets of a cluster that are missing, and never replaces a CA or a token.
secrets=/api/v1/namespaces/$NAMESPACE/secrets
# Argo CD would delete a Secret that an earlier chart has rendered, because this one renders none.
kept='"helm.sh/resource-policy":"keep","argocd.argoproj.io/sync-options":"Prune=false,Delete=false",
  "argocd.argoproj.io/compare-options":"IgnoreExtraneous"'

exists() { call PATCH "$secrets/$1" "{\"metadata\":{\"annotations\":{$kept}}}"; }
field() { sed -n "s|.*\"$1\":\"\([^\"]*\)\".*|\1|p" response; }
entry() { printf '"%s":"%s"' "$1" "$(openssl base64 -A <"$2")"; }
# create NAME TYPE DATA [ANNOTATION]
create() {
  call POST "$secrets" "{\"type\":\"$2\",\"data\":{$3},
    \"metadata\":{\"name\":\"$1\",\"labels\":$LABELS,\"annotations\":{$kept${4:+,$4}}}}"
  echo "Created the Secret $1."
}
certify() {
  openssl req -x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc "$@" 2>errors \
    || { cat errors >&2 && exit 1; }
}

if [ -n "${ADMIN_SECRET-}" ] && ! exists "$ADMIN_SECRET"; then
  openssl rand -hex 24 | tr -d '\n' >token
  create "$ADMIN_SECRET" Opaque "$(entry token token)"
fi

[ -n "${TLS_SECRET-}" ] || exit 0
if exists "$NAME-ca"; then
  field tls.crt | openssl base64 -d -A >ca.crt
  field tls.key | openssl base64 -d -A >ca.key
fi
stored=false
if exists "$TLS_SECRET"; then
  [ "$(field checksum/names)" != "$CHECKSUM" ] || exit 0
  stored=true
fi
if [ ! -e ca.crt ]; then
  if $stored; then
    echo "The Secret $TLS_SECRET needs a new certificate, but its CA, the Secret $NAME-ca, is missing." >&2
    exit 1
  fi
  certify -keyout ca.key -out ca.crt -days 7300 -subj "/CN=$NAME CA" \
    -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign,digitalSignature
  create "$NAME-ca" kubernetes.io/tls "$(entry tls.crt ca.crt),$(entry tls.key ca.key)"
fi
certify -keyout tls.key -out tls.crt -days 1825 -subj "/CN=$NAME" -CA ca.crt -CAkey ca.key \
  -addext basicConstraints=critical,CA:FALSE -addext keyUsage=critical,digitalSignature \
  -addext extendedKeyUsage=serverAuth,clientAuth -addext "subjectAltName=$NAMES"
data=$(entry tls.crt tls.crt),$(entry tls.key tls.key)
names="\"checksum/names\":\"$CHECKSUM\""
if $stored; then
  call PATCH "$secrets/$TLS_SECRET" "{\"metadata\":{\"annotations\":{$names}},\"data\":{$data}}"
  echo "The Secret $TLS_SECRET has a certificate for the new names."
else
  create "$TLS_SECRET" kubernetes.io/tls "$data,$(entry ca.crt ca.crt)" "$names"
fi
