#!/usr/bin/env bash
# Builds the Java shim, whose jar is checked in so that users need only Go. It needs JDK 17.
#
#   shim.sh build   writes internal/host/flink/shim/shim.jar
#   shim.sh check   lints and tests the source, and fails if the checked-in jar differs
#   shim.sh oldest  checks that the source also compiles against the oldest supported Flink, and
#                   that this version has every member that the checked-in jar uses
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../../internal/host/flink/shim"
export LC_ALL=C

case ${1:-} in
  build | check) export FLINK_VERSION='' ;; # The jar is built against the newest version.
  oldest) FLINK_VERSION=$("$here/flink.sh" versions | sed -n 1p) && export FLINK_VERSION ;;
  *) echo "usage: $0 build | check | oldest" >&2; exit 2 ;;
esac
[[ $(javac -version 2>&1) == "javac 17."* ]] || { echo "the shim is built with JDK 17, because other compilers give other bytes" >&2; exit 1; }

flink=$(echo "$("$here/flink.sh" home)"/lib/flink-dist-*.jar)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Flink's jar names annotations and other jars that it does not ship, hence -classfile and -path.
compile() { # SOURCES OUTPUT [OPTION...]
  find "$1" -name '*.java' -print0 | sort -z | xargs -0 javac -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC \
    --release 17 -encoding UTF-8 -proc:none -implicit:none -Werror -Xlint:all,-classfile,-path -Xdoclint:all,-missing \
    -cp "$flink:$work/main" -d "$2" "${@:3}"
}

if [ "$1" = oldest ]; then
  compile java/main "$work/main" -Xlint:-deprecation
  java -cp "$(dirname "$flink")/*:shim.jar" io.weirstream.flink.Compatibility
  exit
fi
compile java/main "$work/main"
compile java/launcher "$work/main" --release 8
mkdir "$work/main/META-INF" "$work/main/weir"
# A class file names an inherited member by the subclass, so the shim's own classes are included.
{
  grep -v '^#' java/reflected.txt
  javap -J-XX:TieredStopAtLevel=1 -v "$work"/main/io/weirstream/flink/*.class |
    sed -nE 's#^ *\#[0-9]+ = (Field|Method|InterfaceMethod)ref .*// ((org/apache|io/weirstream)/flink/.*)#\2#p' | tr -d '"'
} | sort -u > "$work/main/weir/members.txt"
printf 'Manifest-Version: 1.0\r\nMain-Class: io.weirstream.flink.Launcher\r\n\r\n' > "$work/main/META-INF/MANIFEST.MF"
# A fixed order and date, and no compression, make the jar reproducible.
(cd "$work/main" && find . -type f | sort | xargs jar --create --no-manifest --no-compress --date 2020-01-01T00:00:00Z --file "$work/shim.jar")

if [ "$1" = build ]; then
  cp "$work/shim.jar" shim.jar
  exit
fi
compile java/test "$work/test"
java -ea -XX:TieredStopAtLevel=1 -cp "$flink:$work/main:$work/test:testdata" io.weirstream.flink.ShimTest testdata
cmp -s "$work/shim.jar" shim.jar || { echo "shim.jar does not match its source: run scripts/flink/shim.sh build" >&2; exit 1; }
