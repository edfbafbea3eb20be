/** Runs the contract on the other forms of the stores, which CI compares in model-equivalence.test.ts. */
import { openAwsPairUnderTest } from './aws-under-test.ts';
import { describeStoreContract } from './store-contract.ts';
import { openMemoryUnderTest, openReferenceUnderTest } from './store-under-test.ts';

describeStoreContract('the reference', openReferenceUnderTest);
describeStoreContract('a database in memory', openMemoryUnderTest);
describeStoreContract('P8: a pair of processes', openAwsPairUnderTest);
