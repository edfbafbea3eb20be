/**
 * Resolves `*.localhost` to 127.0.0.1 in the process that imports it, which not every system does. LocalStack's own
 * domain for Function URLs would need a public DNS server.
 */
import dns from 'node:dns';

dns.lookup = new Proxy(dns.lookup, {
  apply: (lookup, self, [name, ...rest]) =>
    Reflect.apply(lookup, self, [name?.endsWith('.localhost') ? '127.0.0.1' : name, ...rest]),
});
