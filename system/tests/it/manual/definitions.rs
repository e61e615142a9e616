//! Reads types that serde writes from the source, and describes their fields by their doc comments.

use std::{collections::BTreeMap, fs, path::Path};

use syn::{
    Attribute, Expr, Fields, GenericArgument, ImplItem, Item, ItemEnum, ItemStruct, Lit, LitStr, Meta,
    PathArguments, Token, Type, Variant,
};

/// A field, as a file has it.
pub struct Field {
    /// Such as `nodes[].id`. `NAME` stands for the keys of a map.
    pub path: String,
    /// Whether it must be present wherever the struct around it is.
    pub required: bool,
    /// Whether its own fields follow.
    pub nested: bool,
    /// Its doc comment as Markdown, with the values that it can have.
    pub about: String,
}

/// The types of some source files that derive `Serialize`.
#[derive(Default)]
pub struct Definitions {
    structs: BTreeMap<String, ItemStruct>,
    enums: BTreeMap<String, ItemEnum>,
    /// What replaces a link to a constant or a variant.
    values: BTreeMap<String, String>,
}

impl Definitions {
    /// Reads files, and the files directly in folders.
    pub fn read(root: &Path, sources: &[&str]) -> Self {
        let mut definitions = Self::default();
        for source in sources.iter().map(|source| root.join(source)) {
            let mut files = match fs::read_dir(&source) {
                Ok(entries) => entries.map(|entry| entry.unwrap().path()).filter(|it| it.is_file()).collect(),
                Err(_) => vec![source],
            };
            files.sort();
            for file in files {
                let text = fs::read_to_string(&file).unwrap_or_else(|e| panic!("{}: {e}", file.display()));
                definitions.add(&text);
            }
        }
        definitions
    }

    /// Adds the definitions in a source text.
    pub fn add(&mut self, source: &str) {
        for item in syn::parse_file(source).unwrap().items {
            match item {
                Item::Struct(item) if has(&item.attrs, "derive", "Serialize") => {
                    let name = item.ident.to_string();
                    assert!(
                        self.structs.insert(name.clone(), item).is_none(),
                        "two structs are named {name}"
                    );
                }
                Item::Enum(item) if has(&item.attrs, "derive", "Serialize") => {
                    for variant in &item.variants {
                        let name = format!("`{}`", variant_name(&item, variant));
                        self.values.insert(variant.ident.to_string(), name);
                    }
                    self.enums.insert(item.ident.to_string(), item);
                }
                Item::Const(item) => self.add_constant(&item.ident, &item.expr),
                Item::Impl(block) => {
                    for item in &block.items {
                        if let ImplItem::Const(item) = item {
                            self.add_constant(&item.ident, &item.expr);
                        }
                    }
                }
                _ => {}
            }
        }
    }

    fn add_constant(&mut self, name: &syn::Ident, value: &Expr) {
        self.values.extend(literal(value).map(|value| (name.to_string(), value)));
    }

    /// The fields of a struct such as `List<Item>`, and of those in it. A struct that occurs again refers to its first place.
    pub fn fields(&self, of: &str) -> Vec<Field> {
        let (name, arguments) = type_name(&syn::parse_str(of).unwrap());
        let mut walk = Walk { definitions: self, seen: BTreeMap::new(), fields: Vec::new() };
        walk.visit(&self.structs[&name], "", &arguments);
        walk.fields
    }

    /// The name of each variant of an enum, and its description with those of its fields.
    pub fn variants(&self, name: &str) -> Vec<(String, String)> {
        let item = &self.enums[name];
        let written = item.variants.iter().filter(|variant| !has(&variant.attrs, "serde", "other"));
        let describe = |variant: &Variant| {
            let fields = match &variant.fields {
                Fields::Unnamed(inner) => {
                    self.structs.get(&type_name(&inner.unnamed[0].ty).0).map(|item| &item.fields)
                }
                fields => Some(fields),
            };
            let (mut about, mut bare) = (self.about(&variant.attrs), Vec::new());
            for field in fields.into_iter().flatten() {
                match (field_name(field), self.about(&field.attrs)) {
                    (name, text) if text.is_empty() => bare.push(name),
                    (name, text) => about += &format!("<br>`{name}`: {text}"),
                }
            }
            with_fields(&about, &bare)
        };
        written.map(|variant| (variant_name(item, variant), describe(variant))).collect()
    }

    /// A doc comment on one line, without the links that only rustdoc can follow.
    fn about(&self, attributes: &[Attribute]) -> String {
        let lines = attributes.iter().filter_map(|attribute| match &attribute.meta {
            Meta::NameValue(doc) if doc.path.is_ident("doc") => text(&doc.value),
            _ => None,
        });
        let comment = lines.map(|line| line.trim().to_owned()).collect::<Vec<_>>().join(" ");
        let (mut about, mut rest) = (String::new(), comment.as_str());
        while let Some((before, link)) = rest.split_once("[`") {
            let (path, after) = link.split_once("`]").unwrap();
            let name = path.rsplit("::").next().unwrap();
            about += before;
            about += &self.values.get(name).cloned().unwrap_or_else(|| format!("`{name}`"));
            rest = after.strip_prefix('(').map_or(after, |target| target.split_once(')').unwrap().1);
        }
        (about + rest).replace(". `None`", ". None").replace("`None`", "none").replace('|', "\\|")
    }
}

/// Collects the fields of nested structs.
struct Walk<'a> {
    definitions: &'a Definitions,
    /// Where each struct occurred first.
    seen: BTreeMap<String, String>,
    fields: Vec<Field>,
}

impl Walk<'_> {
    /// Returns the names of inner fields without a comment, which get no row.
    fn visit(&mut self, item: &ItemStruct, prefix: &str, arguments: &[Type]) -> Vec<String> {
        let (definitions, mut bare) = (self.definitions, Vec::new());
        for field in &item.fields {
            let flat = has(&field.attrs, "serde", "flatten");
            let mut path = if flat { prefix.to_owned() } else { joined(prefix, &field_name(field)) };
            let mut required =
                !has(&item.attrs, "serde", "default") && !has(&field.attrs, "serde", "default");
            let (mut name, mut inner) = type_name(&field.ty);
            // Looks through containers and type parameters.
            loop {
                let parameter = item.generics.type_params().position(|it| it.ident == name);
                let next = match (name.as_str(), parameter) {
                    (_, Some(index)) => &arguments[index],
                    ("Option" | "Vec" | "BTreeMap", _) => inner.last().unwrap(),
                    _ => break,
                };
                match name.as_str() {
                    "Option" => required = false,
                    "Vec" => path += "[]",
                    "BTreeMap" => path = joined(&path, "NAME"),
                    _ => {}
                }
                (name, inner) = type_name(next);
            }
            let (mut about, mut nested) = (definitions.about(&field.attrs), definitions.structs.get(&name));
            if path == prefix {
                bare.extend(self.visit(nested.unwrap(), prefix, &inner));
                continue;
            }
            if definitions.enums.contains_key(&name) {
                for (value, meaning) in definitions.variants(&name) {
                    about += &format!("<br>`{value}`: {meaning}");
                }
            } else if let Some(first) = self.seen.get(&name) {
                about += &format!(" Fields as in `{first}`.");
                nested = None;
            } else if nested.is_some() && inner.is_empty() {
                self.seen.insert(name, path.clone());
            }
            if about.is_empty() && nested.is_none() && !prefix.is_empty() {
                bare.push(field_name(field));
                continue;
            }
            let row = self.fields.len();
            self.fields.push(Field { path: path.clone(), required, nested: nested.is_some(), about });
            let bare = nested.map(|nested| self.visit(nested, &path, &inner)).unwrap_or_default();
            self.fields[row].about = with_fields(&self.fields[row].about, &bare);
        }
        bare
    }
}

/// A description, followed by the names of fields that have none of their own.
fn with_fields(about: &str, names: &[String]) -> String {
    let list = if names.is_empty() { String::new() } else { format!(" Fields: `{}`.", names.join("`, `")) };
    format!("{about}{list}").trim().to_owned()
}

fn joined(prefix: &str, name: &str) -> String {
    if prefix.is_empty() { name.to_owned() } else { format!("{prefix}.{name}") }
}

/// The last segment of a type's path, and its arguments.
fn type_name(of: &Type) -> (String, Vec<Type>) {
    let Type::Path(path) = of else { return Default::default() };
    let last = path.path.segments.last().unwrap();
    let PathArguments::AngleBracketed(arguments) = &last.arguments else {
        return (last.ident.to_string(), Vec::new());
    };
    let types = arguments.args.iter().filter_map(|argument| match argument {
        GenericArgument::Type(inner) => Some(inner.clone()),
        _ => None,
    });
    (last.ident.to_string(), types.collect())
}

fn field_name(field: &syn::Field) -> String {
    setting(&field.attrs, "serde", "rename").unwrap_or_else(|| field.ident.as_ref().unwrap().to_string())
}

fn variant_name(item: &ItemEnum, variant: &Variant) -> String {
    let name = variant.ident.to_string();
    let Some(case) = setting(&item.attrs, "serde", "rename_all") else { return name };
    assert_eq!(case, "snake_case", "{} is renamed in a way that the manual does not know", item.ident);
    let words =
        name.chars().flat_map(|c| c.is_uppercase().then_some('_').into_iter().chain(c.to_lowercase()));
    words.skip(1).collect()
}

fn has(attributes: &[Attribute], list: &str, key: &str) -> bool {
    setting(attributes, list, key).is_some()
}

/// The value in `#[list(key = "value")]`; empty for `#[list(key)]`.
fn setting(attributes: &[Attribute], list: &str, key: &str) -> Option<String> {
    let mut found = None;
    for attribute in attributes.iter().filter(|attribute| attribute.path().is_ident(list)) {
        let parsed = attribute.parse_nested_meta(|meta| {
            let value = if meta.input.peek(Token![=]) {
                meta.value()?.parse::<LitStr>()?.value()
            } else {
                String::new()
            };
            if meta.path.segments.last().is_some_and(|last| last.ident == key) {
                found = Some(value);
            }
            Ok(())
        });
        parsed.unwrap();
    }
    found
}

fn text(value: &Expr) -> Option<String> {
    match value {
        Expr::Lit(syn::ExprLit { lit: Lit::Str(text), .. }) => Some(text.value()),
        _ => None,
    }
}

/// A number, a text or an array of these, as Markdown.
fn literal(value: &Expr) -> Option<String> {
    match value {
        Expr::Lit(syn::ExprLit { lit: Lit::Int(number), .. }) => Some(number.base10_digits().to_owned()),
        Expr::Array(array) => Some(array.elems.iter().map(literal).collect::<Option<Vec<_>>>()?.join(", ")),
        _ => text(value).map(|text| format!("`{text}`")),
    }
}
