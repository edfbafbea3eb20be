Transform: AWS::Serverless-2016-10-31

Parameters:
  VarveStage: { Type: String, Default: shop }

Globals:
  Function:
    Runtime: python3.14
    CodeUri: src
    # Below the target's timeout, which is 30 s by default.
    Timeout: 20

Resources:
  FromAws:
    Type: AWS::Serverless::Function
    Properties:
      FunctionName: !Sub ${AWS::StackName}-from-aws
      Handler: from_aws.handler
      Policies:
        - Fn::ImportValue: !Sub varve-${VarveStage}-ScopedClientPolicyArn
      Environment:
        Variables:
          VARVE_URL:
            Fn::ImportValue: !Sub varve-${VarveStage}-ScopedUrl
          STREAM: events
      Events:
        Orders:
          Type: DynamoDB
          Properties:
            Stream: !GetAtt Orders.StreamArn
            StartingPosition: TRIM_HORIZON

  # The function may publish to this stream, and do nothing else.
  FromAwsScopes:
    Type: AWS::SSM::Parameter
    Properties:
      Name: !Sub /varve/${VarveStage}/roles/${AWS::AccountId}/${FromAwsRole}
      Type: String
      Value: write:*/events

  History:
    Type: AWS::Serverless::Function
    Properties:
      FunctionName: !Sub ${AWS::StackName}-history
      Handler: history.handler
      Policies:
        - DynamoDBWritePolicy: { TableName: !Ref HistoryTable }
        - DynamoDBReadPolicy: { TableName: !Ref Orders }
      Environment:
        Variables:
          HISTORY_TABLE: !Ref HistoryTable
          ORDERS_TABLE: !Ref Orders

  ToSqs:
    Type: AWS::Serverless::Function
    Properties:
      FunctionName: !Sub ${AWS::StackName}-to-sqs
      Handler: to_sqs.handler
      Policies:
        - SQSSendMessagePolicy: { QueueName: !GetAtt Shipping.QueueName }
      Environment:
        Variables:
          QUEUE_URL: !Ref Shipping

  Orders:
    Type: AWS::DynamoDB::Table
    Properties:
      TableName: !Sub ${AWS::StackName}-orders
      BillingMode: PAY_PER_REQUEST
      AttributeDefinitions: [{ AttributeName: id, AttributeType: S }]
      KeySchema: [{ AttributeName: id, KeyType: HASH }]
      StreamSpecification: { StreamViewType: NEW_IMAGE }

  HistoryTable:
    Type: AWS::Serverless::SimpleTable
    Properties:
      TableName: !Sub ${AWS::StackName}-history

  Shipping:
    Type: AWS::SQS::Queue
    Properties:
      QueueName: !Sub ${AWS::StackName}-shipping.fifo
      FifoQueue: true
