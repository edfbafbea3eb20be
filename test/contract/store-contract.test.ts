/** Runs the contract on both stores. */
import { openAwsInMemoryUnderTest } from './aws-under-test.ts';
import { describeStoreContract } from './store-contract.ts';
import { openFolderUnderTest } from './store-under-test.ts';

describeStoreContract('a folder, written inline', () => openFolderUnderTest('inline'));
describeStoreContract('objects and a table in memory', openAwsInMemoryUnderTest);
