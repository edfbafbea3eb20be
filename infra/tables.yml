Conditions:
  ServesOtherTable: !Not [!Equals ['${self:custom.settings.serving_table}', '']]
  # A setting on its own is packaged as a number, and LocalStack compares types. The prefix makes it a string.
  OnDemand: !And
    - !Equals ['units-${self:custom.settings.table_read_units}', 'units-0']
    - !Equals ['units-${self:custom.settings.table_write_units}', 'units-0']

Resources:
  Table:
    Type: AWS::DynamoDB::Table
    DeletionPolicy: ${self:custom.deletion_policies.${self:custom.settings.deletion_policy}}
    UpdateReplacePolicy: ${self:custom.settings.deletion_policy}
    Properties:
      TableName: varve-${sls:stage}
      BillingMode: !If [OnDemand, PAY_PER_REQUEST, PROVISIONED]
      ProvisionedThroughput: !If
        - OnDemand
        - !Ref AWS::NoValue
        - ReadCapacityUnits: ${self:custom.settings.table_read_units}
          WriteCapacityUnits: ${self:custom.settings.table_write_units}
      AttributeDefinitions:
        - { AttributeName: k, AttributeType: S }
        - { AttributeName: s, AttributeType: S }
      KeySchema:
        - { AttributeName: k, KeyType: HASH }
        - { AttributeName: s, KeyType: RANGE }
      PointInTimeRecoverySpecification: { PointInTimeRecoveryEnabled: true }
      # Removes expired idempotency keys.
      TimeToLiveSpecification: { AttributeName: ttl, Enabled: true }
      DeletionProtectionEnabled: ${self:custom.settings.deletion_protection}

Outputs:
  TableName: { Value: !Ref Table }
