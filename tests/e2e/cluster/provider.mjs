// Runs oidc-provider with a new signing key. An account's name is also its only group.
// Arguments: the module, the IP address, the console's URL, and whether ID tokens carry the groups.
import { createHash, generateKeyPairSync, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { text } from 'node:stream/consumers';

const [module, address, site, groupsInToken] = process.argv.slice(2);
const { default: Provider } = await import(module);
const key = generateKeyPairSync('rsa', { modulusLength: 2048, privateKeyEncoding: { format: 'jwk' } }).privateKey;
const provider = new Provider(`https://${address}:9443`, {
  jwks: { keys: [{ ...key, kid: randomUUID() }] },
  features: { deviceFlow: { enabled: true } },
  pkce: { required: () => true },
  conformIdTokenClaims: groupsInToken !== 'true',
  clients: [
    {
      client_id: 'console', client_secret: 's3cret +&=%', redirect_uris: [`${site}/callback`],
      grant_types: ['authorization_code', 'urn:ietf:params:oauth:grant-type:device_code'],
    },
    {
      client_id: 'gslbctl', application_type: 'native', token_endpoint_auth_method: 'none',
      redirect_uris: ['http://127.0.0.1/callback'],
      grant_types: ['authorization_code', 'urn:ietf:params:oauth:grant-type:device_code'],
    },
  ],
  claims: { openid: ['sub'], email: ['email'], groups: ['groups'] },
  findAccount: (_, id) => ({ accountId: id, claims: () => ({ sub: id, email: `${id}@corp.example`, groups: [id] }) }),
});
// The built-in pages load a font from the Internet.
provider.use(async (context, next) => {
  await next();
  if (typeof context.body === 'string') context.body = context.body.replace(/@import url\([^)]*\);/g, '');
});
const tls = { cert: readFileSync('provider.pem'), key: readFileSync('provider.key') };
// Adds the rules of Okta for client secrets and of Keycloak for PKCE, and fails the first poll of a device code.
let challenge, hasFailed, hasNamedClient;
function refusal(request, form) {
  if (request.headers.authorization && form.has('client_id')) return 'invalid_request';
  if (request.url === '/device/auth') return (challenge = form.get('code_challenge')) ? null : 'invalid_request';
  if (!form.has('device_code')) return null;
  if (!hasFailed) return (hasFailed = 'temporarily_unavailable');
  const hash = createHash('sha256').update(form.get('code_verifier') ?? '').digest('base64url');
  return hash === challenge ? null : 'invalid_grant';
}
const callback = provider.callback();
async function handle(request, response) {
  if (!['/token', '/device/auth'].includes(request.url)) return callback(request, response);
  request.body = await text(request);
  const form = new URLSearchParams(request.body);
  // Dex ignores the header at this endpoint, and returns a code that belongs to no client.
  if (request.url === '/device/auth' && !form.has('client_id') && !hasNamedClient) {
    return response.end(JSON.stringify({ device_code: 'x', user_code: 'x', verification_uri: 'x', expires_in: 1 }));
  }
  hasNamedClient ||= request.url === '/device/auth';
  const error = refusal(request, form);
  return error ? response.writeHead(400).end(JSON.stringify({ error })) : callback(request, response);
}
createServer(tls, handle).listen(9443, address, () => console.log(`ready with groups ${groupsInToken}`));
