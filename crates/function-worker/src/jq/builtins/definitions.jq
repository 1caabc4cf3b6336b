# The built-in functions that take filters, or that are shortest in jq itself. Each can use only those above it.
#
# jq evaluates the last argument of a function that is written in C first. Some definitions exist only to keep that order.

def env: $ENV;
def error(message): (message | error) as $never | .;
def not: if . then false else true end;
def select(condition): if condition then . else empty end;
def map(change): [.[] | change];
def map_values(change): .[] |= change;
def debug: _log("[\"DEBUG:\",\(tojson)]\n") as $logged | .;
def debug(messages): [messages | debug] as $logged | .;
def stderr: _log(.) as $logged | .;
def have_decnum: true;
def have_literal_numbers: true;

# Types. jq lacks the first five, but stored programs may use them.
def isboolean: type == "boolean";
def isnumber: type == "number";
def isstring: type == "string";
def isarray: type == "array";
def isobject: type == "object";
def isfinite: isnumber and (isinfinite | not);
def nulls: select(type == "null");
def values: select(type != "null");
def booleans: select(isboolean);
def numbers: select(isnumber);
def strings: select(isstring);
def arrays: select(isarray);
def objects: select(isobject);
def iterables: select(isarray or isobject);
def scalars: select(isarray or isobject | not);
def finites: select(isfinite);
def normals: select(isnormal);

# Streams
def last(stream): _no_path | _last(stream);
def limit($count; stream):
  if $count >= 0 then _limit($count | _count; stream) else error("limit doesn't support negative count") end;
def skip($count; stream):
  if $count >= 0 then _skip($count | _count | floor; stream) else error("skip doesn't support negative count") end;
def nth($index; stream): if $index >= 0 then first(skip($index; stream)) else error("nth doesn't support negative indices") end;
def range($from; $to; $step): if $step == 0 then empty else _range($from; $to; $step) end;
def range($from; $to):
  if ($from | isnumber) and ($to | isnumber) | not then error("Range bounds must be numeric")
  else _range($from; if $to | isnan then infinite else $to end; 1) end;
def range($to): range(0; $to);
def repeat(stream): def again: stream, again; again;
def while(condition; next): def loop: select(condition) | ., (next | loop); loop;
def until(condition; next): def loop: if condition then . else next | loop end; loop;
def recurse: ..;
def recurse(children): def visit: ., (children | visit); visit;
def recurse(children; condition): recurse(children | select(condition));
def isempty(stream): [first(stream)] == [];
def any(stream; condition): [first(stream | select(condition))] != [];
def all(stream; condition): [first(stream | select(condition | not))] == [];
def any(condition): any(.[]; condition);
def all(condition): all(.[]; condition);
def any: any(.);
def all: all(.);
def add(stream): reduce stream as $item (null; . + $item);
def add: add(.[]);
def IN(candidates): . as $wanted | any(candidates; . == $wanted);
def IN(stream; candidates): any(stream == candidates; .);

# Paths
def setpath(steps; new): new as $new | _setpath(steps; $new);
def del(parts): delpaths([path(parts)]);
def paths(condition): path(recurse | select(condition)) | select(. != []);
def paths: skip(1; path(recurse));
def pick(parts): . as $whole | reduce path(parts) as $path (null; _setpath($path; $whole | getpath($path)));
def walk(change): def visit: if isarray then map(visit) elif isobject then .[] |= visit end | change; visit;
def tostream:
  def events($path):
    if (isarray or isobject) and length > 0
    then keys_unsorted as $keys | ($keys[] as $key | .[$key] | events($path + [$key])), [$path + $keys[-1:]]
    else [$path, .] end;
  events([]);
def fromstream(events):
  foreach events as $event ({};
    if .is_complete then {} end
    | if ($event | length) == 2
      then .is_complete = ($event[0] | length == 0) | _setpath(["value"] + $event[0]; $event[1])
      else .is_complete = ($event[0] | length == 1) end;
    select(.is_complete).value);
def truncate_stream(events): . as $depth | null | events | select(.[0] | length > $depth) | .[0] |= .[$depth:];

# Arrays and objects
def first: .[0];
def last: .[-1];
def nth($index): .[$index];
def in(container): . as $key | container | has($key);
def inside(container): . as $part | container | contains($part);
def with_entries(change): [to_entries[] | change] | from_entries;
def sort_by(key): _sort_by(map([key]));
def group_by(key): _group_by(map([key]));
def unique_by(key): [group_by(key)[][0]];
def min_by(key): _min_by(map([key]));
def max_by(key): _max_by(map([key]));
def min: _min_by(.);
def max: _max_by(.);
def sort: _sortable | _sort_by(.);
def unique: _sortable | [_group_by(.)[][0]];
def index($part): indices($part)[0];
def rindex($part): indices($part)[-1:][0];
def transpose: . as $rows | [range(map(length) | max // 0) as $column | $rows | map(.[$column])];
def combinations:
  def extend($chosen): if length == 0 then $chosen else .[0][] as $item | .[1:] | extend($chosen + [$item]) end;
  extend([]);
def combinations(count): [range(count) as $each | .] | combinations;
def INDEX(rows; key): reduce rows as $row ({}; .[$row | key | tostring] = $row);
def INDEX(key): INDEX(.[]; key);
def JOIN($index; rows; key): rows | [., $index[key]];
def JOIN($index; rows; key; combine): JOIN($index; rows; key) | combine;
def JOIN($index; key): [JOIN($index; .[]; key)];

# Strings
def trimstr($affix): ltrimstr($affix) | rtrimstr($affix);
def @text: tostring;
def @json: tojson;
def @csv: format("csv");
def @tsv: format("tsv");
def @html: format("html");
def @sh: format("sh");
def @uri: format("uri");
def @urid: format("urid");
def @base64: format("base64");
def @base64d: format("base64d");

# Regular expressions. A single argument is a pattern, or an array of a pattern and its flags.
def _pattern_and_flags: if isstring then [.] elif isarray and . != [] then . else error("\(type) not a string or array") end;
def test(pattern; flags): flags as $flags | _test(pattern; $flags);
def match(pattern; flags): flags as $flags | _matches(pattern; $flags)[];
def capture(pattern; flags): flags as $flags | _captures(pattern; $flags)[];
def test($both): ($both | _pattern_and_flags) as [$pattern, $flags] | _test($pattern; $flags);
def match($both): ($both | _pattern_and_flags) as [$pattern, $flags] | match($pattern; $flags);
def capture($both): ($both | _pattern_and_flags) as [$pattern, $flags] | capture($pattern; $flags);
def scan($pattern; $flags): match($pattern; "g" + $flags) | if .captures == [] then .string else [.captures[].string] end;
def scan($pattern): scan($pattern; null);
def split($pattern; $flags): _gaps($pattern; $flags + "g");
def splits($pattern; $flags): split($pattern; $flags)[];
def splits($pattern): splits($pattern; null);
def sub($pattern; replacement; $flags):
  [_captures($pattern; $flags)[] | [replacement]] as $replacements | _interleave(_gaps($pattern; $flags); $replacements)[];
def sub($pattern; replacement): sub($pattern; replacement; "");
def gsub($pattern; replacement; flags): sub($pattern; replacement; flags + "g");
def gsub($pattern; replacement): sub($pattern; replacement; "g");

# Dates. Unlike that of jq, `fromdate` accepts fractions of a second and offsets, as it did in release 0.2.0.
def todate: strftime("%Y-%m-%dT%H:%M:%SZ");
def fromdate:
  def whole: strptime("%Y-%m-%dT%H:%M:%SZ") | mktime;
  def parts: capture("^(?<time>[0-9T:-]{19})(?<fraction>[.][0-9]+)?(?:Z|(?<sign>[+-])(?<hours>[0-9]{2}):?(?<minutes>[0-9]{2}))$");
  def offset: if .sign then (.sign + "60" | tonumber) * ((.hours | tonumber) * 60 + (.minutes | tonumber)) else 0 end;
  (strings | select(length > 20) | parts | (.time + "Z" | whole) - offset + ("0" + .fraction | tonumber)) // whole;
def todateiso8601: todate;
def fromdateiso8601: fromdate;

# Mathematics
def abs: if 0 > . then -. end;
def _math($name; left; right): right as $right | _calculate($name; left; $right);
def atan2(a; b): _math("atan2"; a; b);
def copysign(a; b): _math("copysign"; a; b);
def drem(a; b): _math("remainder"; a; b);
def fdim(a; b): _math("fdim"; a; b);
def fmax(a; b): _math("fmax"; a; b);
def fmin(a; b): _math("fmin"; a; b);
def fmod(a; b): _math("fmod"; a; b);
def hypot(a; b): _math("hypot"; a; b);
def jn(a; b): _math("jn"; a; b);
def ldexp(a; b): _math("ldexp"; a; b);
def nextafter(a; b): _math("nextafter"; a; b);
def nexttoward(a; b): _math("nextafter"; a; b);
def pow(a; b): _math("pow"; a; b);
def remainder(a; b): _math("remainder"; a; b);
def scalb(a; b): _math("scalb"; a; b);
def scalbln(a; b): _math("ldexp"; a; b);
def yn(a; b): _math("yn"; a; b);
def fma(a; b; c): c as $c | b as $b | _fma(a; $b; $c);

.
