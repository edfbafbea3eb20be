// osls loads a plugin only from a module's default export.
module.exports = require('../lib/deploy/deploy-plugin.ts').DeployPlugin;
