# An optional second Function URL, on which IAM roles have scopes. The stage setting `scoped_api` selects a branch.
# It is a function of its own: after a rollback, an alias of `api` would run code that gives every caller all rights.
disabled:
  functions: {}
  resources: {}

enabled:
  functions:
    scoped:
      handler: ${self:custom.settings.handler}
      description: The API for roles with scopes
      role: ApiRole
      memorySize: ${self:custom.settings.memory_mb}
      timeout: 60
      package:
        patterns: ['dist/api.{js,cjs}']
      url:
        authorizer: aws_iam
        invokeMode: ${self:custom.settings.invoke_mode}
      environment:
        VARVE_ROLES_PATH: /varve/${sls:stage}/roles
        VARVE_ROLES_ENDPOINT: !Sub 'https://ssm.${AWS::Region}.${AWS::URLSuffix}'
      # It logs to the group of `api`, whose filters feed the alarms.
      disableLogs: true
      dependsOn: [ReadRoleScopes]

  resources:
    extensions:
      ScopedLambdaFunction:
        Properties:
          LoggingConfig: { LogGroup: !Ref ApiLogGroup }

    Resources:
      ReadRoleScopes:
        Type: AWS::IAM::Policy
        Properties:
          PolicyName: role-scopes
          Roles: [!Ref ApiRole]
          PolicyDocument:
            Version: '2012-10-17'
            Statement:
              - Effect: Allow
                Action: ssm:GetParameter
                Resource: !Sub 'arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/varve/${sls:stage}/roles/*'

      ScopedClientPolicy:
        Type: AWS::IAM::ManagedPolicy
        Properties:
          Description: May call Varve with the role's scopes, stage ${sls:stage}
          PolicyDocument:
            Version: '2012-10-17'
            Statement:
              - Effect: Allow
                Action: lambda:InvokeFunctionUrl
                Resource: !GetAtt ScopedLambdaFunction.Arn
              # Without the condition, a caller could send an event that names another role.
              - Effect: Allow
                Action: lambda:InvokeFunction
                Resource: !GetAtt ScopedLambdaFunction.Arn
                Condition:
                  Bool: { lambda:InvokedViaFunctionUrl: 'true' }

      ScopedServerErrorsAlarm:
        Type: AWS::CloudWatch::Alarm
        Properties:
          AlarmName: varve-${sls:stage}-scoped-server-errors
          AlarmDescription: The scoped API returns 5xx. Check the log of api.
          Namespace: AWS/Lambda
          MetricName: Url5xxCount
          Dimensions: [{ Name: FunctionName, Value: 'varve-${sls:stage}-scoped' }]
          Statistic: Sum
          Period: 300
          EvaluationPeriods: 1
          Threshold: 5
          ComparisonOperator: GreaterThanOrEqualToThreshold
          TreatMissingData: notBreaching
          AlarmActions: [!Ref AlarmTopic]

      ScopedCrashesAlarm:
        Type: AWS::CloudWatch::Alarm
        Properties:
          AlarmName: varve-${sls:stage}-scoped-crashes
          AlarmDescription: The scoped function crashed, timed out or ran out of memory. Check the log of api.
          Namespace: AWS/Lambda
          MetricName: Errors
          Dimensions: [{ Name: FunctionName, Value: 'varve-${sls:stage}-scoped' }]
          Statistic: Sum
          Period: 300
          EvaluationPeriods: 1
          Threshold: 1
          ComparisonOperator: GreaterThanOrEqualToThreshold
          TreatMissingData: notBreaching
          AlarmActions: [!Ref AlarmTopic]

      ScopedThrottlesAlarm:
        Type: AWS::CloudWatch::Alarm
        Properties:
          AlarmName: varve-${sls:stage}-scoped-throttles
          AlarmDescription: Lambda is throttling the scoped API. Raise the concurrency quota.
          Namespace: AWS/Lambda
          MetricName: Throttles
          Dimensions: [{ Name: FunctionName, Value: 'varve-${sls:stage}-scoped' }]
          Statistic: Sum
          Period: 300
          EvaluationPeriods: 1
          Threshold: 1
          ComparisonOperator: GreaterThanOrEqualToThreshold
          TreatMissingData: notBreaching
          AlarmActions: [!Ref AlarmTopic]

    Outputs:
      ScopedClientPolicyArn: { Value: !Ref ScopedClientPolicy }
      ScopedUrl:
        Value: !GetAtt ScopedLambdaFunctionUrl.FunctionUrl
        Export: { Name: 'varve-${sls:stage}-ScopedUrl' }
