//! Parses the grammar of jq 1.8 from jaq's tokens. jaq's own parser gives `%` and `//` another precedence.

use jaq_core::load::lex::{Lexer, StrPart, Tok, Token};
use jaq_core::load::parse::{BinaryOp, Def};
use jaq_core::load::span;
use jaq_core::ops::{Cmp, Math};
use jaq_core::path::{Opt, Part};

use super::terms::{self, Numerals, Operator, Pattern, Term, call, joined};

const ALTERNATIVE: u8 = 1;
const ASSIGNMENT: u8 = 2;
const COMPARISON: u8 = 5;

const NO_MODULES: &str = "a function cannot import modules or data";
const NO_ALTERNATIVE_PATTERNS: &str = "the operator ?// is not supported: test the type with if";
const DEFAULT_AFTER_ASSIGNMENT: &str = "jq applies // to the result of the whole assignment, and not to the assigned \
                                        value: add parentheses, as in .a = (.b // 0)";

#[derive(Debug)]
pub(super) struct SyntaxError<'s> {
    /// A slice of the code.
    pub(super) at: &'s str,
    pub(super) message: String,
}

type Parsed<'s, T = Term<'s>> = Result<T, SyntaxError<'s>>;

struct Parser<'s, 't> {
    code: &'s str,
    numerals: &'s Numerals,
    /// What remains of the innermost brackets, including the closing one.
    tokens: &'t [Token<&'s str>],
    /// The names of the functions that have been called so far.
    calls: Vec<&'s str>,
    /// The names of the functions that have been defined so far, and their numbers of parameters.
    defined: Vec<(&'s str, usize)>,
    is_stored: bool,
}

/// A stored program can be from release 0.2.0, which accepted `.a = .b // 0` and read it as `.a = (.b // 0)`.
pub(super) fn parse<'s>(code: &'s str, numerals: &'s Numerals, is_stored: bool) -> Parsed<'s> {
    let tokens = Lexer::new(code).lex().map_err(|errors| SyntaxError {
        at: errors[0].1,
        message: format!("expected {}", errors[0].0.as_str()),
    })?;
    let mut parser = Parser {
        code,
        numerals,
        tokens: &tokens,
        calls: Vec::new(),
        defined: Vec::new(),
        is_stored,
    };
    let term = parser.query()?;
    match parser.tokens {
        [] => Ok(term),
        _ => parser.fail("expected an operator or the end of the program"),
    }
}

/// An operator and its precedence.
fn operator(text: &str) -> Option<(Operator<'static>, u8)> {
    Some(match text {
        "//" => (BinaryOp::Alt, ALTERNATIVE),
        "=" => (BinaryOp::Assign, ASSIGNMENT),
        "|=" => (BinaryOp::Update, ASSIGNMENT),
        "//=" => (BinaryOp::UpdateAlt, ASSIGNMENT),
        "+=" => (BinaryOp::UpdateMath(Math::Add), ASSIGNMENT),
        "-=" => (BinaryOp::UpdateMath(Math::Sub), ASSIGNMENT),
        "*=" => (BinaryOp::UpdateMath(Math::Mul), ASSIGNMENT),
        "/=" => (BinaryOp::UpdateMath(Math::Div), ASSIGNMENT),
        "%=" => (BinaryOp::UpdateMath(Math::Rem), ASSIGNMENT),
        "or" => (BinaryOp::Or, 3),
        "and" => (BinaryOp::And, 4),
        "==" => (BinaryOp::Cmp(Cmp::Eq), COMPARISON),
        "!=" => (BinaryOp::Cmp(Cmp::Ne), COMPARISON),
        "<" => (BinaryOp::Cmp(Cmp::Lt), COMPARISON),
        "<=" => (BinaryOp::Cmp(Cmp::Le), COMPARISON),
        ">" => (BinaryOp::Cmp(Cmp::Gt), COMPARISON),
        ">=" => (BinaryOp::Cmp(Cmp::Ge), COMPARISON),
        "+" => (BinaryOp::Math(Math::Add), 6),
        "-" => (BinaryOp::Math(Math::Sub), 6),
        "*" => (BinaryOp::Math(Math::Mul), 7),
        "/" => (BinaryOp::Math(Math::Div), 7),
        "%" => (BinaryOp::Math(Math::Rem), 7),
        _ => return None,
    })
}

impl<'s, 't> Parser<'s, 't> {
    fn query(&mut self) -> Parsed<'s> {
        let mut term = self.list_item()?;
        while self.take(",") {
            term = joined(term, BinaryOp::Comma, self.list_item()?);
        }
        if self.take("|") {
            term = joined(term, BinaryOp::Pipe(None), self.query()?);
        }
        Ok(term)
    }

    /// A definition, a label or a variable applies to all that follows.
    fn list_item(&mut self) -> Parsed<'s> {
        let mut definitions = Vec::new();
        while self.take("def") {
            definitions.push(self.definition()?);
        }
        if !definitions.is_empty() {
            return Ok(Term::Def(definitions, Box::new(self.query()?)));
        }
        if self.take("label") {
            let name = self.variable()?;
            self.expect("|")?;
            return Ok(Term::Label(name, Box::new(self.query()?)));
        }
        let term = self.expression(0)?;
        if !self.take("as") {
            return Ok(term);
        }
        let pattern = self.whole_pattern()?;
        self.expect("|")?;
        Ok(terms::binding(term, pattern, self.query()?))
    }

    fn definition(&mut self) -> Parsed<'s, Def<&'s str>> {
        let name = self.name("a name", |it| matches!(it, Tok::Word | Tok::Fmt))?;
        let mut args =
            self.arguments(|it| it.name("a parameter", |it| matches!(it, Tok::Word | Tok::Var)))?;
        self.expect(":")?;
        let first_call = self.calls.len();
        let mut body = self.query()?;
        self.expect(";")?;
        // In jq, the parameter `$a` also defines the function `a`.
        let is_called = |it: &&str| {
            it.strip_prefix('$')
                .is_some_and(|it| self.calls[first_call..].contains(&it))
        };
        if args.iter().any(is_called) {
            for name in args.iter_mut().rev().filter(|it| it.starts_with('$')) {
                let variable: &'s str = name;
                *name = &variable[1..];
                body = terms::binding(call(&variable[1..], []), Pattern::Var(variable), body);
            }
        }
        self.defined.push((name, args.len()));
        Ok(Def { name, args, body })
    }

    /// Takes the operators of at least this precedence.
    fn expression(&mut self, level_min: u8) -> Parsed<'s> {
        let (mut term, mut previous) = (self.term()?, 0);
        while let Some((operator, level)) = operator(self.peek()).filter(|it| it.1 >= level_min) {
            match (previous, level) {
                (ASSIGNMENT, ALTERNATIVE) => return self.fail(DEFAULT_AFTER_ASSIGNMENT),
                (ASSIGNMENT, ASSIGNMENT) | (COMPARISON, COMPARISON) => {
                    return self.fail("this operator cannot be chained: add parentheses");
                }
                _ => self.advance(),
            };
            let right = self.expression(match level {
                ASSIGNMENT if self.is_stored => ALTERNATIVE,
                ALTERNATIVE => ALTERNATIVE,
                _ => level + 1,
            })?;
            (term, previous) = (self.numerals.binary(term, operator, right), level);
        }
        Ok(term)
    }

    fn term(&mut self) -> Parsed<'s> {
        let mut term = self.primary()?;
        loop {
            if let Some(part) = self.path_part()? {
                let opt = if self.take("?") {
                    Opt::Optional
                } else {
                    Opt::Essential
                };
                term = self.numerals.index(term, part, opt);
            } else if self.take("?") {
                term = terms::attempt(term, None);
            } else {
                return Ok(term);
            }
        }
    }

    fn primary(&mut self) -> Parsed<'s> {
        if let Some(string) = self.string()? {
            return Ok(string);
        }
        // jaq makes two tokens of a number such as `.5`.
        if let [Token(dot @ ".", _), Token(digits, Tok::Num), rest @ ..] = self.tokens
            && let number = &self.code[span(self.code, dot).start..span(self.code, digits).end]
            && number[1..] == **digits
            && !digits.contains('.')
        {
            self.tokens = rest;
            return Ok(Term::Num(number));
        }
        let Some(Token(text, kind)) = self.tokens.first() else {
            return self.fail("expected term");
        };
        match (*text, kind) {
            ("import" | "include" | "module", _) => self.fail(NO_MODULES),
            (
                "as" | "def" | "then" | "elif" | "else" | "end" | "and" | "or" | "catch" | "label",
                _,
            ) => self.fail("expected term"),
            (_, Tok::Word | Tok::Fmt) => self.word(),
            (_, Tok::Var) => Ok(self.variable_term()),
            (_, Tok::Num) => Ok(Term::Num(self.advance())),
            (_, Tok::Block(inner)) => match &text[..1] {
                "(" => self.bracketed(Self::query),
                "{" => Ok(self.numerals.object(self.members(Self::member)?)),
                _ if inner.len() == 1 => self.bracketed(|_| Ok(Term::Arr(None))),
                _ => Ok(Term::Arr(Some(Box::new(self.bracketed(Self::query)?)))),
            },
            _ if self.take("-") => Ok(Term::Neg(Box::new(self.term()?))),
            ("..", _) => {
                self.check_not_redefined(("recurse", 0))?;
                self.advance();
                Ok(Term::Recurse)
            }
            _ if text.starts_with('.') => {
                // The dot of `.name` and `."name"` belongs to the first part of a path.
                if *text == "." && !is_string(&self.tokens[1..]) {
                    self.advance();
                }
                Ok(Term::Id)
            }
            _ => self.fail("expected term"),
        }
    }

    fn word(&mut self) -> Parsed<'s> {
        Ok(match self.advance() {
            "null" => call("!null", []),
            "true" => call("!true", []),
            "false" => call("!false", []),
            "if" => self.conditional()?,
            "break" => Term::Break(self.variable()?),
            "try" => {
                let body = self.term()?;
                terms::attempt(body, self.take("catch").then(|| self.term()).transpose()?)
            }
            keyword @ ("reduce" | "foreach") => self.fold(keyword)?,
            name => {
                if name.starts_with('@') {
                    self.check_not_redefined(("format", 1))?;
                }
                self.calls.push(name);
                Term::Call(name, self.arguments(Self::query)?)
            }
        })
    }

    fn conditional(&mut self) -> Parsed<'s> {
        let mut branches = Vec::new();
        while branches.is_empty() || self.take("elif") {
            let condition = self.query()?;
            self.expect("then")?;
            branches.push((condition, self.query()?));
        }
        let otherwise = self.take("else").then(|| self.query()).transpose()?;
        self.expect("end")?;
        Ok(Term::IfThenElse(branches, otherwise.map(Box::new)))
    }

    fn fold(&mut self, keyword: &str) -> Parsed<'s> {
        let source = self.expression(0)?;
        self.expect("as")?;
        let (pattern, before) = (self.whole_pattern()?, self.tokens);
        let mut parts = self.arguments(Self::query)?;
        let term = if keyword == "reduce" {
            parts
                .try_into()
                .map(|it| terms::reduce(source, pattern, it))
        } else {
            parts.extend((parts.len() == 2).then_some(Term::Id));
            parts
                .try_into()
                .map(|it| terms::foreach(source, pattern, it))
        };
        term.or_else(|_| {
            self.tokens = before;
            self.fail("expected a start and a step, as in (0; . + 1)")
        })
    }

    fn path_part(&mut self) -> Parsed<'s, Option<Part<Term<'s>>>> {
        if self.take(".") {
            if let Some(name) = self.string()? {
                return Ok(Some(Part::Index(name)));
            } else if !self.peek().starts_with('[') {
                return self.fail("expected a name, a string or a bracket after the dot");
            }
        }
        if self.peek().starts_with('.') && self.peek() != ".." {
            return Ok(Some(Part::Index(terms::text(&self.advance()[1..]))));
        }
        let is_bracket = self.peek().starts_with('[');
        is_bracket
            .then(|| self.bracketed(Self::index_or_slice))
            .transpose()
    }

    fn index_or_slice(&mut self) -> Parsed<'s, Part<Term<'s>>> {
        if self.peek() == "]" {
            return Ok(Part::Range(None, None));
        }
        if self.take(":") {
            return Ok(Part::Range(None, Some(self.query()?)));
        }
        let first = self.query()?;
        if !self.take(":") {
            return Ok(Part::Index(first));
        }
        let end = (self.peek() != "]").then(|| self.query()).transpose()?;
        Ok(Part::Range(Some(first), end))
    }

    fn member(&mut self) -> Parsed<'s, (Term<'s>, Option<Term<'s>>)> {
        let first = self.peek();
        let name = if first.starts_with('$') {
            self.variable_term()
        } else {
            self.member_name()?
        };
        if first.starts_with('$') && self.peek() != ":" {
            return Ok((terms::text(&first[1..]), Some(name)));
        } else if !first.starts_with('(') && self.peek() != ":" {
            return Ok((name, None));
        }
        self.expect(":")?;
        let mut value = self.expression(0)?;
        while self.take("|") {
            value = joined(value, BinaryOp::Pipe(None), self.expression(0)?);
        }
        Ok((name, Some(value)))
    }

    fn member_name(&mut self) -> Parsed<'s> {
        match self.string()? {
            Some(string) => Ok(string),
            None if self.peek().starts_with('(') => self.bracketed(Self::query),
            None => self
                .name("a key", |it| matches!(it, Tok::Word))
                .map(terms::text),
        }
    }

    fn whole_pattern(&mut self) -> Parsed<'s, Pattern<'s>> {
        let pattern = self.pattern(&mut Vec::new())?;
        if self.peek() == "?" {
            return self.fail(NO_ALTERNATIVE_PATTERNS);
        }
        Ok(pattern)
    }

    /// `names` has the variables of the whole pattern so far.
    fn pattern(&mut self, names: &mut Vec<&'s str>) -> Parsed<'s, Pattern<'s>> {
        if self.peek().starts_with('[') {
            let items = self.bracketed(|it| it.separated(",", |it| it.pattern(names)))?;
            return Ok(self.numerals.array_pattern(items));
        }
        if self.peek().starts_with('{') {
            let members = self.members(|it| it.member_patterns(names))?;
            return Ok(Pattern::Obj(members.concat()));
        }
        if names.contains(&self.peek()) {
            return self.fail("a pattern cannot bind the same variable twice");
        }
        names.push(self.peek());
        self.variable().map(Pattern::Var)
    }

    fn member_patterns(
        &mut self,
        names: &mut Vec<&'s str>,
    ) -> Parsed<'s, Vec<(Term<'s>, Pattern<'s>)>> {
        let (first, mut patterns) = (self.peek(), Vec::new());
        let name = if let Some(name) = first.strip_prefix('$') {
            patterns.push((terms::text(name), self.pattern(names)?));
            terms::text(name)
        } else {
            self.member_name()?
        };
        if patterns.is_empty() || self.peek() == ":" {
            self.expect(":")?;
            patterns.push((name, self.pattern(names)?));
        }
        Ok(patterns)
    }

    fn string(&mut self) -> Parsed<'s, Option<Term<'s>>> {
        let (format, parts, rest) = match self.tokens {
            [
                Token(format, Tok::Fmt),
                Token(_, Tok::Str(parts)),
                rest @ ..,
            ] => (Some(*format), parts, rest),
            [Token(_, Tok::Str(parts)), rest @ ..] => (None, parts, rest),
            _ => return Ok(None),
        };
        let parts = parts.iter().map(|part| match part {
            StrPart::Str(text) => Ok(StrPart::Str(*text)),
            StrPart::Char(character) => Ok(StrPart::Char(*character)),
            StrPart::Term(block) => {
                self.tokens = std::slice::from_ref(block);
                self.check_not_redefined(("format", 1))?;
                self.bracketed(Self::query).map(StrPart::Term)
            }
        });
        let parts = parts.collect::<Result<_, _>>()?;
        self.tokens = rest;
        Ok(Some(self.numerals.string(format, parts)))
    }

    fn variable_term(&mut self) -> Term<'s> {
        let name = self.advance();
        if name != "$__loc__" {
            return Term::Var(name);
        }
        let line = self.numerals.get(line_and_column(self.code, name).0);
        Term::Obj(vec![
            (terms::text("file"), Some(terms::text("<top-level>"))),
            (terms::text("line"), Some(Term::Num(line))),
        ])
    }

    fn arguments<T>(&mut self, item: impl FnMut(&mut Self) -> Parsed<'s, T>) -> Parsed<'s, Vec<T>> {
        if !self.peek().starts_with('(') {
            return Ok(Vec::new());
        }
        self.bracketed(|it| it.separated(";", item))
    }

    /// The last member can have a comma too.
    fn members<T>(
        &mut self,
        mut member: impl FnMut(&mut Self) -> Parsed<'s, T>,
    ) -> Parsed<'s, Vec<T>> {
        self.bracketed(|parser| {
            let mut members = Vec::new();
            while parser.peek() != "}" {
                members.push(member(parser)?);
                if !parser.take(",") {
                    break;
                }
            }
            Ok(members)
        })
    }

    fn separated<T>(
        &mut self,
        separator: &str,
        mut item: impl FnMut(&mut Self) -> Parsed<'s, T>,
    ) -> Parsed<'s, Vec<T>> {
        let mut items = vec![item(self)?];
        while self.take(separator) {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Parses what is between the brackets that come next.
    fn bracketed<T>(&mut self, content: impl FnOnce(&mut Self) -> Parsed<'s, T>) -> Parsed<'s, T> {
        let [Token(text, Tok::Block(inner)), rest @ ..] = self.tokens else {
            return self.fail("expected a bracket");
        };
        self.tokens = inner;
        let content = content(self)?;
        self.expect(&text[text.len() - 1..])?;
        self.tokens = rest;
        Ok(content)
    }

    /// jq runs `..` and formats by calling functions, even if the program has replaced them.
    fn check_not_redefined(&self, function @ (name, count): (&str, usize)) -> Parsed<'s, ()> {
        if self.defined.contains(&function) {
            return self.fail(&format!(
                "jq would call the program's function {name}/{count} here: give it another name"
            ));
        }
        Ok(())
    }

    fn variable(&mut self) -> Parsed<'s, &'s str> {
        self.name("a variable", |it| matches!(it, Tok::Var))
    }

    fn name(&mut self, what: &str, is_right: fn(&Tok<&str>) -> bool) -> Parsed<'s, &'s str> {
        match self.tokens.first() {
            Some(token) if is_right(&token.1) => Ok(self.advance()),
            _ => self.fail(&format!("expected {what}")),
        }
    }

    fn expect(&mut self, text: &str) -> Parsed<'s, ()> {
        if self.take(text) {
            Ok(())
        } else {
            self.fail(&format!("expected {text}"))
        }
    }

    fn take(&mut self, text: &str) -> bool {
        let is_next = self.peek() == text;
        if is_next {
            self.advance();
        }
        is_next
    }

    fn advance(&mut self) -> &'s str {
        let text = self.peek();
        self.tokens = self.tokens.get(1..).unwrap_or_default();
        text
    }

    fn peek(&self) -> &'s str {
        Token::opt_as_str(self.tokens.first(), self.code)
    }

    fn fail<T>(&self, message: &str) -> Parsed<'s, T> {
        Err(SyntaxError {
            at: self.peek(),
            message: message.to_owned(),
        })
    }
}

fn is_string(tokens: &[Token<&str>]) -> bool {
    matches!(
        tokens,
        [Token(_, Tok::Str(_)), ..] | [Token(_, Tok::Fmt), Token(_, Tok::Str(_)), ..]
    )
}

/// `part` is a slice of the code. Any other text stands for its end.
pub(super) fn line_and_column(code: &str, part: &str) -> (usize, usize) {
    let start = part.as_ptr().addr().wrapping_sub(code.as_ptr().addr());
    let before = code.get(..start).unwrap_or(code);
    let column = before.chars().rev().take_while(|it| *it != '\n').count();
    (before.matches('\n').count() + 1, column + 1)
}
