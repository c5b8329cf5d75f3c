# A cluster of three or more nodes with hourly backups, in any namespace. Clients connect to holdfast:7401.
#
# Follow docs/operating/containers.md to set the image, create the Secret and permit the first start. That page also
# covers scaling, TLS, users and recovery, and states how this file has been tested.
#
# `kubectl delete -f` with this file keeps the data, the Secret and the backups, whose claim is in backup-claim.yaml.
apiVersion: v1
kind: Service
metadata:
  name: holdfast-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true # The nodes must find each other before any of them is ready.
  selector: {app.kubernetes.io/name: holdfast}
  ports:
    - {name: client, port: 7401}
    - {name: peer, port: 7501}
    - {name: http, port: 7601}
---
apiVersion: v1
kind: Service
metadata:
  name: holdfast
spec:
  selector: {app.kubernetes.io/name: holdfast}
  ports:
    - {name: client, port: 7401}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: holdfast
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: holdfast}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: holdfast
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: holdfast}
  ingress:
    # If you add `from` to these two rules, include the pods holdfast, holdfast-backup and holdfast-tools in the first
    # rule, and Prometheus in the second.
    - ports: [{port: 7401}]
    - ports: [{port: 7601}]
    - ports: [{port: 7501}, {port: 7501, protocol: UDP}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: holdfast}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: holdfast
spec:
  serviceName: holdfast-nodes
  replicas: 3 # Keep this equal to the number of members: applying a lower number stops voters.
  podManagementPolicy: Parallel # The first pod cannot become ready without the others.
  selector:
    matchLabels: {app.kubernetes.io/name: holdfast}
  template:
    metadata:
      labels: {app.kubernetes.io/name: holdfast}
      annotations:
        kubectl.kubernetes.io/default-container: holdfast
        prometheus.io/scrape: "true"
        prometheus.io/scheme: http
        prometheus.io/port: "7601"
        prometheus.io/path: /metrics
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        fsGroup: 7401
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: holdfast}
      initContainers:
        # Exits at once, unless the ConfigMap holdfast-maintenance exists. Then it keeps the node from starting, so
        # that `kubectl exec` can work on the volume.
        - name: maintenance
          image: registry.example/holdfast
          command:
            - sh
            - -c
            - |
              [ -n "$MAINTENANCE" ] || exit 0
              echo "maintenance mode: the node starts when the file /tmp/resume exists"
              trap 'exit 1' TERM
              until [ -e /tmp/resume ]; do sleep 1; done
          env:
            - {name: MAINTENANCE, valueFrom: {configMapKeyRef: {name: holdfast-maintenance, key: reason, optional: true}}}
          resources:
            requests: {cpu: 500m, memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/holdfast}
            - {name: tmp, mountPath: /tmp}
      containers:
        # There is no preStop hook: SIGTERM drains the node, and needs no login.
        - name: holdfast
          image: registry.example/holdfast
          args:
            - --auto-join
            - --peer-listen=$(POD).holdfast-nodes:7501
            - --advertise=$(POD).holdfast-nodes.$(NAMESPACE).svc:7401
            # Always the first three pods, regardless of the number of replicas.
            - --members=1=holdfast-0.holdfast-nodes:7501,2=holdfast-1.holdfast-nodes:7501,3=holdfast-2.holdfast-nodes:7501
            - --join=holdfast-nodes:7401,holdfast-0.holdfast-nodes:7401,holdfast-1.holdfast-nodes:7401,holdfast-2.holdfast-nodes:7401
            # [::] accepts both IPv4 and IPv6.
            - --listen=[::]:7401
            - --metrics-listen=[::]:7601
            - --peer-secret-file=/run/holdfast/peer-secret
            - --log-json
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: HOLDFAST_JOIN_TOKEN, valueFrom: {secretKeyRef: {name: holdfast, key: join-token}}}
            - {name: HOLDFAST_REQUIREPASS, valueFrom: {secretKeyRef: {name: holdfast, key: password}}}
            - {name: HOLDFAST_PASSWORD_FILE, value: /run/holdfast/password} # holdfast-login overrides this.
            - {name: TMPDIR, value: /tmp}
          envFrom:
            - {configMapRef: {name: holdfast-settings, optional: true}}
            - {secretRef: {name: holdfast-login, optional: true}}
          ports:
            - {name: client, containerPort: 7401}
            - {name: peer, containerPort: 7501}
            - {name: http, containerPort: 7601}
          livenessProbe:
            httpGet: {path: /livez, port: 7601}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            # A rollout stops the next pod when this one is ready, so this one must count for the quorum.
            httpGet: {path: "/readyz?rollout", port: 7601}
            periodSeconds: 2
          resources: # The cache grows with the data, up to a quarter of the memory limit or of the machine's memory.
            requests: {cpu: 500m, memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/holdfast}
            - {name: secrets, mountPath: /run/holdfast, readOnly: true}
            - {name: tls, mountPath: /run/holdfast-tls, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: secrets, secret: {secretName: holdfast, defaultMode: 0440}}
        - {name: tls, secret: {secretName: holdfast-tls, defaultMode: 0440, optional: true}}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
# The pods below have labels of their own, so that the Services and the disruption budget do not select them.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: holdfast-backup
spec:
  schedule: "17 * * * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 1800
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 3300
      template:
        metadata:
          labels: {app.kubernetes.io/name: holdfast-backup}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            fsGroup: 7401
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: registry.example/holdfast
              command: [holdfast, backup, /backups, --keep, "48"]
              env:
                - {name: HOLDFAST_NODES, value: "holdfast-0.holdfast-nodes,holdfast-1.holdfast-nodes,holdfast-2.holdfast-nodes"}
                - {name: HOLDFAST_PASSWORD_FILE, value: /run/holdfast/password}
                - {name: TMPDIR, value: /tmp}
              envFrom:
                - {configMapRef: {name: holdfast-settings, optional: true}}
                - {secretRef: {name: holdfast-login, optional: true}}
              resources:
                requests: {cpu: 100m, memory: 128Mi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: password, mountPath: /run/holdfast, readOnly: true}
                - {name: tls, mountPath: /run/holdfast-tls, readOnly: true}
                - {name: tmp, mountPath: /tmp}
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: holdfast-backups}}
            - {name: password, secret: {secretName: holdfast, items: [{key: password, path: password}], defaultMode: 0440}}
            - {name: tls, secret: {secretName: holdfast-tls, defaultMode: 0440, optional: true}}
            - {name: tmp, emptyDir: {}}
---
# Scale this to 1 for a pod that has the CLI and the backups. Scale it back to 0 afterward, because the CronJob cannot
# mount the volume on another machine meanwhile.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: holdfast-tools
spec:
  replicas: 0
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: holdfast-tools}
  template:
    metadata:
      labels: {app.kubernetes.io/name: holdfast-tools}
    spec:
      terminationGracePeriodSeconds: 1 # As process 1, sleep ignores SIGTERM.
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 7401
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: tools
          image: registry.example/holdfast
          command: [sleep, infinity]
          env:
            - {name: HOLDFAST_NODES, value: "holdfast-0.holdfast-nodes,holdfast-1.holdfast-nodes,holdfast-2.holdfast-nodes"}
            - {name: HOLDFAST_PASSWORD_FILE, value: /run/holdfast/password}
            - {name: TMPDIR, value: /tmp}
          envFrom:
            - {configMapRef: {name: holdfast-settings, optional: true}}
            - {secretRef: {name: holdfast-login, optional: true}}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: backups, mountPath: /backups}
            - {name: password, mountPath: /run/holdfast, readOnly: true}
            - {name: tls, mountPath: /run/holdfast-tls, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: backups, persistentVolumeClaim: {claimName: holdfast-backups}}
        - {name: password, secret: {secretName: holdfast, items: [{key: password, path: password}], defaultMode: 0440}}
        - {name: tls, secret: {secretName: holdfast-tls, defaultMode: 0440, optional: true}}
        - {name: tmp, emptyDir: {}}
