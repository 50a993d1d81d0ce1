// A real OpenID provider that signs anybody in. Arguments: its host, and the redirect URL of oauth2-proxy.

import Provider from "oidc-provider";

const [host, redirect] = process.argv.slice(2);
new Provider(`http://${host}:9000`, {
  clients: [{
    client_id: "kraken",
    token_endpoint_auth_method: "none",
    redirect_uris: [redirect],
    grant_types: ["authorization_code", "refresh_token", "urn:ietf:params:oauth:grant-type:device_code"],
  }],
  features: {deviceFlow: {enabled: true}},
  claims: {email: ["email"], profile: ["groups"]},
  conformIdTokenClaims: false,
  rotateRefreshToken: true,
  ttl: {IdToken: 20},
  findAccount: (_, sub) => ({accountId: sub, claims: () => ({sub, email: `${sub}@example.com`, groups: ["team-a"]})}),
}).listen(9000, host);
