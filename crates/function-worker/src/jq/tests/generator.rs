//! Makes programs from a seed, by expanding the placeholders of templates.
//!
//! The programs avoid what is meant to differ from jq: arithmetic with integers beyond 2^53, and the wording of the errors of
//! `fromjson`. They also avoid what would not end, or would take much memory.

use ottla_platform::seed::Random;

/// A kind of program, and the inputs for it.
pub(super) struct Family {
    pub(super) start: &'static str,
    pub(super) inputs: &'static [&'static str],
}

pub(super) const GENERAL: Family = Family {
    start: "<term>",
    inputs: &[
        "null",
        "true",
        "0",
        "-2.50",
        "3",
        r#""""#,
        r#""a, b""#,
        r#""Müller 😀""#,
        r#""12""#,
        "[]",
        "{}",
        "[3,1,2,1]",
        r#"["a",null,"ü",""]"#,
        "[[1,2],[],[3,[4]]]",
        r#"[{"a":2,"b":"x"},{"a":1},{"key":"k","value":false},{"Name":"é","Value":1e3}]"#,
        r#"{"a":1,"b":null,"c":"1 200"}"#,
        r#"{"b":[1,2,3],"a":{"b":{"c":false},"ü":""}}"#,
    ],
};

pub(super) const REGULAR_EXPRESSIONS: Family = Family {
    start: "<matching>",
    inputs: &[
        r#""""#,
        r#""a""#,
        r#""assist""#,
        r#""ab ba-AB, 12.5\n""#,
        r#""aab\nb_b\n\n[a]""#,
        r#""Müller ÜBER straße""#,
        r#""é1 ٣²\u00a0a€😀b""#,
        r#""\t&&~~ a{,2}\u2028\u0085""#,
        "null",
    ],
};

pub(super) const TIMES: Family = Family {
    start: "<timing>",
    inputs: &[
        "0",
        "-1.5",
        "951782400",
        "1798600000.25",
        "1609459199",
        "4102444800",
        "[2024,13,0,25,0,0,0,0]",
        "[2021]",
        r#""""#,
        "null",
    ],
};

/// A placeholder, and its choices separated by ` ¦ `. At the greatest depth, only the first choice is taken.
const RULES: &[(&str, &str)] = &[
    (
        "term",
        "<leaf> ¦ <leaf> ¦ <path> ¦ <call> ¦ <call> ¦ <call> ¦ (<term> | <term>) ¦ (<term> | <call>) ¦ (<term>, <term>) ¦ \
        (<term> <operator> <term>) ¦ (<term> <math> <term> <operator> <term>) ¦ (<term> <operator> <term> <math> <term>) ¦ \
        (<path> <assign> <term>) ¦ (<path> <assign> <term>) ¦ [<term>] ¦ {<member>, <member>} ¦ {<member>} ¦ (-<term>) ¦ \
        (<term>)? ¦ (try <term> catch <term>) ¦ (if <term> then <term> elif <term> then <term> else <term> end) ¦ \
        (if <term> then <term> end) ¦ \"a\\(<term>)ü\\(<term>)\" ¦ <format> \"<\\(<term>)\" ¦ (<term>)[<term>] ¦ (<term>)[]? ¦ \
        (<term>)[<term>:<term>] ¦ (<term>)[<term>]? ¦ (<term> as <pattern> | <term>, $x) ¦ \
        (<term>, <term> <math> <term> as $x | $x | <term>) ¦ (reduce <term> as <pattern> (<term>; <step>)) ¦ \
        (foreach <term> as <pattern> (<term>; <step>)) ¦ (foreach <term> as $x (<leaf>; <step>; [$x, <term>])) ¦ \
        (label $out | <term> | ., break $out) ¦ (def f(g; $x): g | <step>; f(<term>; <term>)) ¦ \
        (def f($x; $length): [$x, length]; f(<term>; <term>))",
    ),
    (
        "leaf",
        "<constant> ¦ <constant> ¦ . ¦ . ¦ .a ¦ .b ¦ .[0] ¦ .[]? ¦ .[] ¦ empty ¦ <simple> ¦ (1, 2) ¦ error(\"e\")",
    ),
    (
        "constant",
        "1 ¦ 0 ¦ 2 ¦ (-1) ¦ 1.5 ¦ 0.10 ¦ 1e-7 ¦ 1e17 ¦ nan ¦ infinite ¦ null ¦ true ¦ false ¦ \"\" ¦ \"a\" ¦ \"b\" ¦ \"ü\" ¦ \
        \", \" ¦ \"1.0\" ¦ \"YQ\" ¦ \"%C3%BC'\\u007f\\u0000\" ¦ \"[1, {}]\" ¦ [] ¦ [1] ¦ [\"a\", \"b\"] ¦ [[0], [\"a\"]] ¦ {} ¦ {a: {c: 1}}",
    ),
    (
        "step",
        "(. + $x) ¦ <term> ¦ [., $x] ¦ ($x, .) ¦ select($x == 1) ¦ (.[$x | tostring] += 1)",
    ),
    (
        "pattern",
        "$x ¦ $x ¦ [$x] ¦ [$y, $x] ¦ {a: $x} ¦ {$b, \"a\": {$x}} ¦ {$a: [$x]} ¦ {(\"a\", \"b\"): $x}",
    ),
    (
        "member",
        "a ¦ b: <term> ¦ \"ü\": <term> | <term> ¦ (<term> | values): <term> ¦ \"\\(<term>)\" ¦ if: <term> <math> <term>",
    ),
    ("math", "+ ¦ - ¦ * ¦ / ¦ %"),
    (
        "operator",
        "+ ¦ <math> ¦ <math> ¦ == ¦ != ¦ < ¦ <= ¦ > ¦ >= ¦ and ¦ or ¦ // ¦ //",
    ),
    (
        "assign",
        "= ¦ = ¦ |= ¦ |= ¦ |= ¦ += ¦ -= ¦ *= ¦ /= ¦ %= ¦ //=",
    ),
    (
        "path",
        ".a ¦ . ¦ .b ¦ .a.b ¦ .x.y ¦ .a? ¦ .\"ü\" ¦ .[0] ¦ .[-1] ¦ .[5] ¦ .[] ¦ .[]? ¦ .[1:] ¦ .[:-1] ¦ .[1.2:2.5] ¦ .[<term>] ¦ \
        .[length / 2] ¦ .b[1:][0] ¦ .[].a ¦ (..) ¦ (<path> | <path>) ¦ (<path>, <path>) ¦ (<path> // <path>) ¦ (<path>)? ¦ \
        (<path> | select(<term>)) ¦ (<path> | values) ¦ (.. | numbers) ¦ first(<path>) ¦ last(<path>) ¦ limit(2; <path>) ¦ \
        getpath([\"a\", \"b\"]) ¦ (if <term> then <path> else <path> end) ¦ (<term> as $x | <path>) ¦ empty ¦ <leaf>",
    ),
    (
        "format",
        "@text ¦ @json ¦ @csv ¦ @tsv ¦ @html ¦ @sh ¦ @uri ¦ @urid ¦ @base64 ¦ @base64d",
    ),
    (
        "simple",
        "length ¦ utf8bytelength ¦ not ¦ type ¦ keys ¦ keys_unsorted ¦ add ¦ any ¦ all ¦ flatten ¦ floor ¦ ceil ¦ round ¦ \
        sqrt ¦ abs ¦ fabs ¦ trunc ¦ rint ¦ logb ¦ significand ¦ frexp ¦ modf ¦ tostring ¦ tojson ¦ fromjson? ¦ tonumber ¦ \
        toboolean ¦ sort ¦ unique ¦ min ¦ max ¦ reverse ¦ to_entries ¦ from_entries ¦ paths ¦ tostream ¦ transpose ¦ \
        explode ¦ implode ¦ ascii_downcase ¦ ascii_upcase ¦ trim ¦ ltrim ¦ rtrim ¦ first ¦ last ¦ values ¦ nulls ¦ \
        scalars ¦ iterables ¦ strings ¦ finites ¦ normals ¦ isnan ¦ isinfinite ¦ recurse ¦ error ¦ <format> ¦ <format>",
    ),
    (
        "call",
        "<simple> ¦ <simple> ¦ <simple> ¦ <unary>(<term>) ¦ <unary>(<term>) ¦ <unary>(<term>) ¦ <unary>(<constant>) ¦ \
        <binary>(<term>; <term>) ¦ del(<path>) ¦ path(<path>) ¦ pick(<path>) ¦ fromstream(tostream) ¦ \
        fromstream(1 | truncate_stream(<constant> | tostream)) ¦ limit(3; range(<term>; <term>)) ¦ \
        limit(3; range(<constant>; <term>; <constant>)) ¦ limit(3; repeat(1, <term>)) ¦ limit(4; recurse(<term>; . != null)) ¦ \
        limit(3; while(<term>; <term>)) ¦ until(true, <leaf> | not | not | select(.); .) ¦ (arrays | limit(5; combinations))",
    ),
    (
        "unary",
        "map ¦ map_values ¦ select ¦ has ¦ in ¦ contains ¦ inside ¦ index ¦ rindex ¦ indices ¦ join ¦ split ¦ startswith ¦ \
        endswith ¦ ltrimstr ¦ rtrimstr ¦ trimstr ¦ flatten ¦ sort_by ¦ group_by ¦ unique_by ¦ min_by ¦ max_by ¦ with_entries ¦ \
        walk ¦ paths ¦ getpath ¦ delpaths ¦ any ¦ all ¦ add ¦ first ¦ last ¦ nth ¦ isempty ¦ error ¦ bsearch ¦ IN ¦ INDEX",
    ),
    (
        "binary",
        "limit ¦ skip ¦ nth ¦ setpath ¦ any ¦ all ¦ IN ¦ INDEX ¦ JOIN ¦ pow ¦ fmod ¦ copysign",
    ),
    (
        "matching",
        "test(<search>) ¦ match(<search>) ¦ match(<search>) ¦ capture(<search>) ¦ scan(<search>) ¦ splits(<search>) ¦ \
        gsub(\"<regex>\"; \"<\\(.n)>\") ¦ sub(\"<regex>\"; \"x\", .n, empty; <flags>) ¦ test([\"<regex>\", <flags>])",
    ),
    (
        "search",
        "\"<regex>\" ¦ \"<regex>\"; <flags> ¦ \"(?<inline>)<regex>\"; <flags> ¦ \"(?<name>><piece>)<regex>\"; <flags>",
    ),
    ("name", "<n"),
    ("inline", "i ¦ m ¦ s ¦ x"),
    (
        "flags",
        "null ¦ \"g\" ¦ \"g\" ¦ \"gi\" ¦ \"i\" ¦ \"gx\" ¦ \"gn\" ¦ \"gs\" ¦ \"gp\" ¦ \"q\"",
    ),
    (
        "regex",
        "<piece> ¦ <piece><piece> ¦ <piece><piece><piece> ¦ <regex>|<regex>",
    ),
    (
        "piece",
        "<atom> ¦ <atom> ¦ <atom><times> ¦ <atom><times> ¦ (<regex>) ¦ (?:<regex>)<times> ¦ (<regex>)<times> ¦ (?=<regex>) ¦ \
        (?!<regex>) ¦ (?<=<atom>) ¦ (?<=<regex>) ¦ (?<!<atom>) ¦ (?i:<regex>) ¦ (?><regex>) ¦ (<atom>)\\\\1 ¦ ^ ¦ $ ¦ \\\\b ¦ \\\\B ¦ \\\\A ¦ \\\\z ¦ \\\\Z ¦ a b",
    ),
    (
        "times",
        "+ ¦ + ¦ * ¦ ? ¦ +? ¦ *? ¦ ?? ¦ ++ ¦ {2} ¦ {1,2} ¦ {1,}? ¦ {,2}",
    ),
    (
        "atom",
        "a ¦ a ¦ b ¦ B ¦ ü ¦ . ¦ . ¦ - ¦ \\\\. ¦ \\\\n ¦ \\\\x61 ¦ \\\\x{20AC} ¦ \\\\< ¦ <set> ¦ <set> ¦ <set> ¦ [<item><item>] ¦ [^<item>]",
    ),
    (
        "set",
        "\\\\w ¦ \\\\W ¦ \\\\d ¦ \\\\D ¦ \\\\s ¦ \\\\S ¦ \\\\p{L} ¦ \\\\P{L} ¦ \\\\p{Lu} ¦ \\\\p{Latin}",
    ),
    (
        "item",
        "a ¦ a-z ¦ ä-ü ¦ \\\\] ¦ && ¦ ~~ ¦ . ¦ <set> ¦ \\\\w-. ¦ [:<class>:] ¦ [:^<class>:]",
    ),
    (
        "class",
        "alpha ¦ alnum ¦ ascii ¦ blank ¦ cntrl ¦ digit ¦ graph ¦ lower ¦ print ¦ punct ¦ space ¦ upper ¦ word ¦ xdigit",
    ),
    (
        "timing",
        "todate ¦ gmtime ¦ localtime ¦ mktime ¦ (gmtime | mktime) ¦ (todate | fromdate) ¦ strflocaltime(\"%c %Z\") ¦ \
        strftime(\"<printed><gap><printed>\") ¦ strftime(\"<printed><gap><printed>\") ¦ \
        (\"<parsed><gap><parsed><gap><parsed>\" as $f | strftime($f) | strptime($f) | ., todate) ¦ \
        (\"%F<gap><parsed><gap><parsed>\" as $f | strftime($f) | strptime($f) | ., mktime) ¦ \
        (strftime(\"<printed><gap><printed>\") | strptime(\"<parsed><gap><parsed>\"))",
    ),
    ("gap", "- ¦  ¦ ü ¦ : ¦ %n"),
    (
        "parsed",
        "%Y ¦ %y ¦ %m ¦ %b ¦ %B ¦ %d ¦ %e ¦ %H ¦ %I ¦ %M ¦ %S ¦ %a ¦ %A ¦ %p ¦ %F ¦ %D ¦ %T ¦ %R ¦ %s ¦ %z ¦ %Z ¦ %%",
    ),
    (
        "printed",
        "<parsed> ¦ <parsed> ¦ %c ¦ %C ¦ %g ¦ %G ¦ %h ¦ %j ¦ %k ¦ %l ¦ %P ¦ %r ¦ %t ¦ %u ¦ %U ¦ %V ¦ %w ¦ %W ¦ %x ¦ %X ¦ %-d ¦ %_m ¦ %0e",
    ),
];

pub(super) fn program(family: &Family, seed: u64) -> String {
    let mut random = Random::new(seed);
    let depth = 2 + random.below(4);
    expanded(family.start, depth, &mut random)
}

fn expanded(template: &str, depth: u64, random: &mut Random) -> String {
    let mut pieces = template.split('<');
    let mut text = pieces.next().unwrap().to_owned();
    for piece in pieces {
        let (name, rest) = piece.split_once('>').unwrap_or_default();
        let Some((_, choices)) = RULES.iter().find(|it| it.0 == name) else {
            text.extend(["<", piece]);
            continue;
        };
        let choices = Vec::from_iter(choices.split(" ¦ "));
        let is_recursive = matches!(name, "term" | "path" | "regex" | "piece");
        let count = if is_recursive && depth == 0 {
            1
        } else {
            choices.len()
        };
        let choice = choices[random.below(count as u64) as usize];
        text += &expanded(choice, depth.saturating_sub(1), random);
        text += rest;
    }
    text
}
