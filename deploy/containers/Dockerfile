# The Holdfast image, for the architecture of the machine that builds it. Run this in the root of the source tree:
#
#   docker build -t holdfast -f deploy/containers/Dockerfile .
#
# The build context may also be a directory with the package for Debian 13, such as build-package/debian13. Nothing is
# compiled then. docs/operating/containers.md states how this file has been tested.
FROM docker.io/library/debian:13-slim AS build
COPY . /source/
# Debian 13 has no GCC 16, but it has Clang 22, and CMake 4.4 in its backports.
RUN if [ ! -e /source/CMakeLists.txt ]; then mv /source /packages; exit; fi \
 && echo 'deb http://deb.debian.org/debian trixie-backports main' >/etc/apt/sources.list.d/backports.list \
 && /source/deploy/install clang \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends cmake/trixie-backports \
 && CC=clang-22 /source/deploy/debian/build /build /packages

FROM docker.io/library/debian:13-slim
COPY --from=build /packages/holdfast_*.deb /tmp/
# The user ID is fixed so that later images can use the same volumes. A new Docker volume gets the owner of the
# directory that it is mounted on. curl is for health checks.
RUN groupadd --gid 7401 holdfast \
 && useradd --uid 7401 --gid holdfast --home-dir /var/lib/holdfast --shell /usr/sbin/nologin holdfast \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends /tmp/holdfast_*.deb curl \
 && install -d -o holdfast -g holdfast -m 700 /var/lib/holdfast /backups /secrets \
 && rm -rf /var/lib/apt/lists/* /tmp/*.deb
USER 7401:7401
# With this address, the node starts only if it has a password, such as HOLDFAST_REQUIREPASS. Its first start also needs
# the file `bootstrap` in the data directory. The image must not have that file, because every new volume would get it.
ENV HOLDFAST_DATA_DIR=/var/lib/holdfast/data HOLDFAST_LISTEN=0.0.0.0:7401 HOLDFAST_NODES=127.0.0.1:7401
VOLUME /var/lib/holdfast
EXPOSE 7401 7501 7501/udp 7601
ENTRYPOINT ["holdfastd"]
