# A cluster of three or more nodes, in any namespace. Clients connect to holdfast:7401. Build the image as described in
# Dockerfile, push it to your registry, set `image` below, and run:
#
#   kubectl create secret generic holdfast --from-literal=password=$(openssl rand -hex 16) \
#       --from-literal=join-token=$(openssl rand -hex 16) --from-literal=peer-secret=$(openssl rand -hex 32)
#   kubectl apply -f kubernetes.yaml
#
# Read docs/operating/containers.md before you scale down.
#
# No kubelet has run this file yet. An API server accepts it, and tests/cluster/test_containers.py runs its arguments,
# variables, probes and hook in network namespaces.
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
    - ports: [{port: 7401}, {port: 7601}]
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
  replicas: 3
  podManagementPolicy: Parallel # The first pod cannot become ready without the others.
  selector:
    matchLabels: {app.kubernetes.io/name: holdfast}
  template:
    metadata:
      labels: {app.kubernetes.io/name: holdfast}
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
      containers:
        - name: holdfast
          image: registry.example/holdfast
          args:
            - --auto-join
            - --peer-listen=$(POD).holdfast-nodes:7501
            - --advertise=$(POD).holdfast-nodes.$(NAMESPACE).svc:7401
            # Always the first three pods, regardless of the number of replicas.
            - --members=1=holdfast-0.holdfast-nodes:7501,2=holdfast-1.holdfast-nodes:7501,3=holdfast-2.holdfast-nodes:7501
            - --join=holdfast-nodes:7401,holdfast-0.holdfast-nodes:7401,holdfast-1.holdfast-nodes:7401,holdfast-2.holdfast-nodes:7401
            - --metrics-listen=0.0.0.0:7601
            - --peer-secret-file=/run/holdfast/peer-secret
            - --log-json
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: HOLDFAST_JOIN_TOKEN, valueFrom: {secretKeyRef: {name: holdfast, key: join-token}}}
            - {name: HOLDFAST_REQUIREPASS, valueFrom: {secretKeyRef: {name: holdfast, key: password}}}
            - {name: HOLDFAST_PASSWORD, valueFrom: {secretKeyRef: {name: holdfast, key: password}}}
          ports:
            - {name: client, containerPort: 7401}
            - {name: peer, containerPort: 7501}
            - {name: http, containerPort: 7601}
          livenessProbe:
            httpGet: {path: /livez, port: 7601}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: 7601}
            periodSeconds: 2
          lifecycle:
            preStop:
              exec:
                # --force, because the pod stops in any case. The hook can be killed when the node exits, and is
                # then reported as failed.
                command: [holdfast, drain, --force, "127.0.0.1:7401"]
          resources:
            requests: {cpu: 500m, memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/holdfast}
            - {name: secrets, mountPath: /run/holdfast, readOnly: true}
      volumes:
        - {name: secrets, secret: {secretName: holdfast, defaultMode: 0440}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
