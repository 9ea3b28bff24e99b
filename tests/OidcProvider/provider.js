// An OpenID provider on loopback, whose clients get JWT access tokens for their credentials.
// It prints its address. Each line on standard input then rotates its key, and it prints the new key's id.

import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createInterface } from 'node:readline';
import Provider from 'oidc-provider';

/** How many seconds each client's JWTs last. */
const LIFETIMES = { ada: 5, bob: 3600 };

const keys = [];
let handle;
const server = createServer((request, response) => handle(request, response)).listen(0, '127.0.0.1');
await once(server, 'listening');
const issuer = `http://127.0.0.1:${server.address().port}`;

rotate();
console.log(`ready ${issuer}`);
for await (const _ of createInterface({ input: process.stdin })) {
  console.log(`ready ${rotate()}`);
}
process.exit();

/** Signs with a new key from now on. The earlier ones stay listed. */
function rotate() {
  const kid = `key-${keys.length + 1}`;
  keys.unshift({ ...jwk('rsa', { modulusLength: 2048 }), kid });
  handle = new Provider(issuer, {
    jwks: { keys: [...keys, { ...jwk('ed25519'), kid: 'edwards' }] },
    clients: Object.keys(LIFETIMES).map(name => ({
      client_id: name,
      client_secret: 'secret',
      token_endpoint_auth_method: 'client_secret_post',
      grant_types: ['client_credentials'],
      response_types: [],
      redirect_uris: [],
    })),
    cookies: { keys: ['unused'] },
    ttl: { ClientCredentials: (context, token, client) => LIFETIMES[client.clientId] },
    extraTokenClaims: () => ({ groups: ['red'] }),
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: {
        enabled: true,
        defaultResource: () => 'urn:raft',
        getResourceServerInfo: () => ({
          audience: 'raft',
          scope: '',
          accessTokenFormat: 'jwt',
          jwt: { sign: { kid } },
        }),
      },
    },
  }).callback();
  return kid;
}

function jwk(type, options) {
  return generateKeyPairSync(type, options).privateKey.export({ format: 'jwk' });
}
