// Runs oidc-provider with a new signing key. An account's name is also its only group.
// Arguments: the module, the IP address, the console's URL, and whether ID tokens carry the groups.
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';

const [module, address, site, groupsInToken] = process.argv.slice(2);
const { default: Provider } = await import(module);
const key = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' });
const provider = new Provider(`https://${address}:9443`, {
  jwks: { keys: [{ ...key, kid: randomUUID() }] },
  features: { deviceFlow: { enabled: true } },
  pkce: { required: () => true },
  conformIdTokenClaims: groupsInToken !== 'true',
  clients: [
    { client_id: 'console', client_secret: 's3cret +&=%', redirect_uris: [`${site}/callback`] },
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
createServer(tls, provider.callback()).listen(9443, address, () => console.log(`ready with groups ${groupsInToken}`));
