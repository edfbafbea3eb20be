# An optional CloudWatch dashboard. The stage setting `dashboard` selects a branch.
'false': &disabled {}
disabled: *disabled

'true': &enabled
  Resources:
    Dashboard:
      Type: AWS::CloudWatch::Dashboard
      Properties:
        # Dashboard names are global within an account.
        DashboardName: !Sub 'varve-${sls:stage}-${AWS::Region}'
        DashboardBody: !Sub
          # A quoted scalar drops the indentation, which would count towards the size limit of an inline template.
          - '{
              "widgets": [
                { "type": "metric", "x": 0, "y": 0, "width": 8, "height": 6, "properties": {
                  "title": "Requests", "region": "${AWS::Region}", "stat": "Sum", "period": 60, "metrics": [
                    ["AWS/Lambda", "UrlRequestCount", "FunctionName", "varve-${sls:stage}-api"],
                    [".", "Url4xxCount", ".", "."],
                    [".", "Url5xxCount", ".", "."],
                    [".", "Throttles", ".", "."] ] } },
                { "type": "metric", "x": 8, "y": 0, "width": 8, "height": 6, "properties": {
                  "title": "Response time, ms", "region": "${AWS::Region}", "period": 60, "metrics": [
                    ["AWS/Lambda", "UrlRequestLatency", "FunctionName", "varve-${sls:stage}-api", { "stat": "p50" }],
                    ["...", { "stat": "p99" }] ] } },
                { "type": "metric", "x": 16, "y": 0, "width": 8, "height": 6, "properties": {
                  "title": "Concurrent instances", "region": "${AWS::Region}", "stat": "Maximum", "period": 60, "metrics": [
                    ["AWS/Lambda", "ConcurrentExecutions", "FunctionName", "varve-${sls:stage}-api"],
                    ["...", "varve-${sls:stage}-assist"] ] } },
                { "type": "metric", "x": 0, "y": 6, "width": 8, "height": 6, "properties": {
                  "title": "Table: units", "region": "${AWS::Region}", "stat": "Sum", "period": 60, "metrics": [
                    ["AWS/DynamoDB", "ConsumedWriteCapacityUnits", "TableName", "${ServingTable}"],
                    [".", "ConsumedReadCapacityUnits", ".", "."],
                    [".", "WriteThrottleEvents", ".", "."],
                    [".", "ReadThrottleEvents", ".", "."] ] } },
                { "type": "metric", "x": 8, "y": 6, "width": 8, "height": 6, "properties": {
                  "title": "Faults", "region": "${AWS::Region}", "stat": "Sum", "period": 60, "metrics": [
                    ["Varve/${sls:stage}", "Faults"],
                    [".", "PossibleEffects"],
                    [".", "MaintenanceFailed"],
                    [".", "DeadMessages"],
                    ["AWS/Lambda", "Errors", "FunctionName", "varve-${sls:stage}-maintain"],
                    ["...", "varve-${sls:stage}-api"],
                    ["...", "varve-${sls:stage}-push"],
                    ["...", "varve-${sls:stage}-deliver"],
                    ["...", "varve-${sls:stage}-assist"] ] } },
                { "type": "metric", "x": 16, "y": 6, "width": 8, "height": 6, "properties": {
                  "title": "Overdue, ms", "region": "${AWS::Region}", "stat": "Maximum", "period": 60, "metrics": [
                    ["Varve/${sls:stage}", "OverdueMs"],
                    [".", "ChecksOverdueMs"],
                    [".", "MaintenanceOverdueMs"] ] } },
                { "type": "metric", "x": 0, "y": 12, "width": 12, "height": 6, "properties": {
                  "title": "Push", "region": "${AWS::Region}", "stat": "Maximum", "period": 60, "metrics": [
                    ["Varve/${sls:stage}", "PushOldestSeconds"],
                    [".", "PushFailingMs", { "yAxis": "right" }] ] } },
                { "type": "metric", "x": 12, "y": 12, "width": 12, "height": 6, "properties": {
                  "title": "Bucket: bytes", "region": "${AWS::Region}", "stat": "Average", "period": 86400, "metrics": [
                    ["AWS/S3", "BucketSizeBytes", "BucketName", "${Bucket}", "StorageType", "StandardStorage"] ] } }
              ]
            }'
          - ServingTable: ${self:provider.environment.VARVE_TABLE}
enabled: *enabled
