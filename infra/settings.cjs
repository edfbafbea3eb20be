// Gives serverless.yml the stage's region and settings. osls loads only CommonJS for a variable.
module.exports = require('../lib/deploy/osls-flags.ts').deploymentOfFlags;
