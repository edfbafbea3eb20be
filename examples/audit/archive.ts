/** The scheduled function. It runs the code of `varve archive`. */
import process from 'node:process';
import { archiveHandler } from 'varve/archive';

export const handler = archiveHandler({
  streams: 'audit.*',
  destination: `s3://${process.env['BUCKET']}/audit`,
  maxAge: '1Y',
});
