# The Holdfast image, for x86-64. Build it from the root of the source tree:
#
#   sudo deploy/package 13
#   docker build -t holdfast -f deploy/containers/Dockerfile build-package/debian13
#
# No container engine has built this file yet. `deploy/test packages` runs its RUN line and its entry point in a
# Debian 13 tree.
FROM debian:13-slim
COPY holdfast_*.deb /tmp/
# The user ID is fixed so that later images can use the same volume.
RUN groupadd --gid 7401 holdfast \
 && useradd --uid 7401 --gid holdfast --home-dir /var/lib/holdfast --shell /usr/sbin/nologin holdfast \
 && apt-get update \
 && apt-get install -y --no-install-recommends /tmp/holdfast_*.deb \
 && install -d -o holdfast -g holdfast -m 700 /var/lib/holdfast \
 && rm -rf /var/lib/apt/lists/* /tmp/*.deb
USER 7401:7401
ENV HOLDFAST_DATA_DIR=/var/lib/holdfast/data HOLDFAST_LISTEN=0.0.0.0:7401 HOLDFAST_NODES=127.0.0.1:7401
VOLUME /var/lib/holdfast
EXPOSE 7401 7501 7501/udp 7601
ENTRYPOINT ["holdfastd"]
