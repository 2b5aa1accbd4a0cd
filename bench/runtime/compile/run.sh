#!/usr/bin/env python3
"""run.sh KIND N: measures what a user pays to compile a job after an edit. Run it from a Weir checkout.

It writes a module with N units, each with struct types of its own, and int64 or string keys.

  tables   a table, a JoinOn, a GroupBy with agg.Sum and a Serve; all units join one shared table
  streams  a Kafka JSON source, Map, Filter, KeyBy, a windowed Aggregate, a Process with a state.Value
           and a state.Map, an IntervalJoin and a Kafka sink
  patterns a Kafka JSON source, KeyBy and a Match with two steps
  plain    the program without units; N is ignored
  shop     the job of bench/shop, with 16 tables and 30 joins and groupings; N is ignored
  FILE.go  that program, given by its absolute path; N is ignored

The dependencies come from the build cache. The compiler and the linker are then called directly, so
package main is never cached and nothing else is counted. The reference is the compilation of net/http
in the same run: ratio = compile_cpu / reference_cpu. The last line holds the result.

Environment: KEEP=DIR keeps the module, main.a and the binary there. LINK=no omits the link.
BUILDFLAGS are added to `go list` (for example -overlay=FILE), and GCFLAGS to the compilation of main.
"""
import glob, json, os, re, shlex, subprocess, sys, tempfile

HEAD = '''package main

import (
%s
)

func main() { runner.Main("job", build) }
'''

TABLES_SHARED = '''
type Region struct{ Name string }

func regions(j *stream.Job) table.Table[int64, Region] {
	return table.From(j, "regions", kafka.TableSource("regions", codec.JSON[int64](), codec.JSON[Region]()))
}
'''

# TestFunctionsPerUnit reads these files too. A # stands for the number of the unit.
HERE = os.path.dirname(os.path.abspath(__file__))
STREAMS, TABLES, PATTERNS = (open(os.path.join(HERE, k + ".txt")).read() for k in ("streams", "tables", "patterns"))


def program(kind, n):
    shared, unit, setup, call = {
        "tables": (TABLES_SHARED, TABLES, "\tr := regions(j)\n", "\tunit#(j, r)\n"),
        "streams": ("", STREAMS, "", "\tunit#(j)\n"),
        "patterns": ("", PATTERNS, "", "\tunit#(j)\n"),
        "plain": ("", "", "", ""),
    }[kind]
    def repeat(text): return "".join(text.replace("#", str(i)) for i in range(n))
    body = shared + repeat(unit) + "\nfunc build(j *stream.Job) {\n" + setup + repeat(call) + "}\n"
    weir = "agg codec connector/kafka pattern runner state stream table watermark window".split()
    paths = ["time"] + ["github.com/weirstream/weir/" + p for p in weir]
    used = [p for p in paths if re.search(r"\b%s\." % p.split("/")[-1], body + HEAD)]
    return HEAD % "\n".join('\t"%s"' % p for p in used) + body


def measure(*command, cwd=None):
    """Returns the CPU seconds and the peak memory in MB of a command and its children."""
    _, status, usage = os.wait4(subprocess.Popen(command, cwd=cwd).pid, 0)
    if status:
        sys.exit("failed: " + os.path.basename(command[0]))
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / (1 << 20 if sys.platform == "darwin" else 1 << 10)


def go(*args):
    return subprocess.run(("go",) + args, check=True, stdout=subprocess.PIPE, text=True).stdout


def write(name, text):
    with open(name, "w") as f:
        f.write(text)


def run(kind, n, weir, work):
    os.chdir(work)
    module = re.sub(r"(?m)^module .*", "module user.example/job", open(weir + "/go.mod").read())
    write("go.mod", module + "require github.com/weirstream/weir v0.0.0\nreplace github.com/weirstream/weir => %s\n" % json.dumps(weir))
    write("go.sum", open(weir + "/go.sum").read())
    if kind == "shop":
        sources = {os.path.basename(f): open(f).read() for f in sorted(glob.glob(HERE + "/../../shop/*.go"))}
    else:
        sources = {"main.go": open(kind).read() if kind.endswith(".go") else program(kind, n)}
    for name, text in sources.items():
        write(name, text)

    flags = ["-mod=mod"] + shlex.split(os.environ.get("BUILDFLAGS", ""))
    imports = go("list", *flags, "-f", '{{join .Imports " "}}', ".").split()
    files = go("list", *flags, "-deps", "-export", "-f", "{{if .Export}}packagefile {{.ImportPath}}={{.Export}}{{end}}", "net/http", *imports)
    write("importcfg", files)
    tools = go("env", "GOTOOLDIR").strip()

    http = json.loads(go("list", *flags, "-json", "net/http"))
    write("importcfg.http", files + "".join("importmap %s=%s\n" % m for m in http["ImportMap"].items()))
    reference, _ = measure(tools + "/compile", "-c=2", "-std", "-p", "net/http", "-importcfg", work + "/importcfg.http",
                           "-pack", "-o", work + "/http.a", *http["GoFiles"], cwd=http["Dir"])

    cpu, memory = measure(tools + "/compile", "-c=2", "-complete", "-p", "main", "-importcfg", "importcfg",
                          *shlex.split(os.environ.get("GCFLAGS", "")), "-pack", "-o", "main.a", *sources)
    line = "kind=%s n=%d compile_cpu=%.2fs compile_rss=%.0fMB object=%.1fMB" % (os.path.basename(kind), n, cpu, memory, os.path.getsize("main.a") / 1e6)
    line += " functions=%d" % len(re.findall(r"(?m)^ *[0-9a-f]+ T ", go("tool", "nm", "main.a")))
    if os.environ.get("LINK") != "no":
        link, _ = measure(tools + "/link", "-importcfg", "importcfg", "-buildmode=exe", "-o", "job", "main.a")
        line += " link_cpu=%.2fs binary=%.1fMB" % (link, os.path.getsize("job") / 1e6)
    print(line + " reference_cpu=%.2fs ratio=%.2f" % (reference, cpu / reference))


def main():
    if len(sys.argv) != 3 or not re.fullmatch(r"tables|streams|plain|shop|/.*\.go", sys.argv[1]) or not sys.argv[2].isdigit() or int(sys.argv[2]) < 1:
        sys.exit(__doc__)
    weir, keep = os.getcwd(), os.environ.get("KEEP")
    if not os.path.isdir(weir + "/stream"):
        sys.exit("run this from the root of a Weir checkout")
    with tempfile.TemporaryDirectory() as temporary:
        work = os.path.abspath(keep or temporary)
        os.makedirs(work, exist_ok=True)
        run(sys.argv[1], int(sys.argv[2]), weir, work)


main()
