import { READING } from './store-contract.ts';
import { describeThreadContract } from './thread-store.ts';

describeThreadContract(READING);
