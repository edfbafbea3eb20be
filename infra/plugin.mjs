// osls loads plugins only from the stack's own folder, so `varve deploy` replaces this file in its temporary copy.
export { DeployPlugin as default } from '../lib/deploy/deploy-plugin.ts';
