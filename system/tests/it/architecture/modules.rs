//! Reads from the source of a crate which modules it has, and what each one imports. Tests and macro
//! arguments are ignored.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use syn::{
    Attribute, Item, ItemConst, ItemEnum, ItemFn, ItemMod, ItemStruct, ItemTrait, ItemType, ItemUse, UseTree,
    Visibility,
    visit::{Visit, visit_item_mod, visit_path},
};

/// A path, from the root of a crate.
type Names = Vec<String>;

/// The modules of a crate.
#[derive(Default)]
pub struct Modules {
    files: BTreeMap<Names, PathBuf>,
    /// For each module, the imported names and their full paths.
    imported: BTreeMap<Names, BTreeMap<String, Names>>,
    /// For each module, those from which it imports everything.
    globs: BTreeMap<Names, BTreeSet<Names>>,
    /// The names that each module lets others import.
    exported: BTreeMap<Names, BTreeSet<String>>,
    /// The paths that each module mentions.
    mentioned: BTreeMap<Names, BTreeSet<Names>>,
}

/// An import of one module from a sibling.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Import {
    /// The importing module.
    pub from: String,
    /// The imported module.
    pub to: String,
    /// The file with the import, relative to the crate's source folder.
    pub file: String,
    /// The imported path.
    pub path: String,
}

/// Sibling modules that import each other.
pub struct Circle {
    /// The parent module; empty for the crate root.
    pub parent: String,
    /// The names of the modules, sorted.
    pub members: Vec<String>,
    /// The imports between them.
    pub imports: Vec<Import>,
}

impl Modules {
    /// Reads a crate, starting with its root file.
    pub fn read(root: &Path) -> Self {
        let mut modules = Self::default();
        let folder = root.parent().expect("a source file is in a folder");
        modules.add(Vec::new(), root.to_owned(), folder);
        modules
    }

    fn add(&mut self, names: Names, file: PathBuf, folder: &Path) {
        let source = fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        let parsed = syn::parse_file(&source).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        let children = parsed.items.iter().filter_map(|item| match item {
            Item::Mod(ItemMod { ident, content: None, .. }) => Some(ident.to_string()),
            _ => None,
        });
        let mut reader = Mentions {
            module: &names,
            children: children.collect(),
            imported: BTreeMap::new(),
            globs: BTreeSet::new(),
            mentioned: BTreeSet::new(),
        };
        reader.visit_file(&parsed);
        let Mentions { imported, globs, mentioned, .. } = reader;
        self.imported.insert(names.clone(), imported);
        self.globs.insert(names.clone(), globs);
        self.exported.insert(names.clone(), exports(&parsed.items));
        self.mentioned.insert(names.clone(), mentioned);
        self.files.insert(names.clone(), file);
        for item in parsed.items {
            let Item::Mod(ItemMod { attrs, ident, content: None, .. }) = item else { continue };
            if is_test(&attrs) {
                continue;
            }
            let inner = folder.join(ident.to_string());
            let beside = inner.with_extension("rs");
            let file = if beside.exists() { beside } else { inner.join("mod.rs") };
            self.add([names.as_slice(), &[ident.to_string()]].concat(), file, &inner);
        }
    }

    /// The module that defines the item at this path.
    fn home(&self, path: &[String]) -> Names {
        let mut path = path.to_vec();
        // A re-export may lead to another one. No chain is this long.
        for _ in 0..16 {
            let depth = (0..=path.len()).rev().find(|depth| self.files.contains_key(&path[..*depth]));
            let (module, rest) = path.split_at(depth.unwrap_or_default());
            let Some(name) = rest.first() else { return module.to_vec() };
            let exports = |from: &&Names| self.exported.get(*from).is_some_and(|names| names.contains(name));
            path = if let Some(target) = self.imported[module].get(name) {
                [target.as_slice(), &rest[1..]].concat()
            } else if let Some(from) = self.globs[module].iter().find(exports) {
                [from.as_slice(), rest].concat()
            } else {
                return module.to_vec();
            };
        }
        panic!("{path:?} is imported in a circle")
    }

    /// The imports between the modules in `parent`, one for each pair of modules and file.
    pub fn imports(&self, parent: &str) -> Vec<Import> {
        let parent: Names = parent.split("::").filter(|name| !name.is_empty()).map(str::to_owned).collect();
        let depth = parent.len();
        let mut found = BTreeMap::new();
        for (module, mentioned) in &self.mentioned {
            if module.len() <= depth || module[..depth] != parent {
                continue;
            }
            for path in mentioned {
                let home = self.home(path);
                if home.len() > depth && home[..depth] == parent && home[depth] != module[depth] {
                    let (from, to) = (module[depth].clone(), home[depth].clone());
                    let file = self.files[module].display().to_string();
                    let file = file.rsplit_once("/src/").map_or(file.clone(), |(_, file)| file.to_owned());
                    found.entry((from, to, file)).or_insert_with(|| path.join("::"));
                }
            }
        }
        found.into_iter().map(|((from, to, file), path)| Import { from, to, file, path }).collect()
    }

    /// All cycles, those between the top modules first.
    pub fn circles(&self) -> Vec<Circle> {
        self.files.keys().flat_map(|parent| self.circles_in(&parent.join("::"))).collect()
    }

    fn circles_in(&self, parent: &str) -> Vec<Circle> {
        let imports = self.imports(parent);
        let mut reached: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for Import { from, .. } in &imports {
            let mut open = vec![from.as_str()];
            let mut seen = BTreeSet::new();
            while let Some(at) = open.pop() {
                let next = imports.iter().filter(|import| import.from == at).map(|import| import.to.as_str());
                open.extend(next.filter(|to| seen.insert(*to)));
            }
            reached.insert(from, seen);
        }
        let both = |a: &str, b: &str| {
            reached.get(a).is_some_and(|seen| seen.contains(b))
                && reached.get(b).is_some_and(|seen| seen.contains(a))
        };
        let circles: BTreeSet<Vec<String>> = reached
            .keys()
            .filter(|module| both(module, module))
            .map(|module| {
                reached.keys().filter(|other| both(module, other)).map(|name| (*name).to_owned()).collect()
            })
            .collect();
        let within = |members: &[String]| {
            let within = |import: &&Import| members.contains(&import.from) && members.contains(&import.to);
            imports.iter().filter(within).cloned().collect()
        };
        circles
            .into_iter()
            .map(|members| Circle { parent: parent.to_owned(), imports: within(&members), members })
            .collect()
    }
}

/// Whether an item is only compiled for tests.
fn is_test(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|attribute| {
        attribute.path().is_ident("cfg")
            && attribute.meta.require_list().is_ok_and(|list| {
                let condition = list.tokens.to_string();
                condition == "test" || condition.starts_with("all (test")
            })
    })
}

/// The names that a module with these items lets others import.
fn exports(items: &[Item]) -> BTreeSet<String> {
    let named = items.iter().filter_map(|item| match item {
        Item::Const(ItemConst { vis, ident, .. })
        | Item::Enum(ItemEnum { vis, ident, .. })
        | Item::Struct(ItemStruct { vis, ident, .. })
        | Item::Trait(ItemTrait { vis, ident, .. })
        | Item::Type(ItemType { vis, ident, .. }) => Some((vis, vec![ident.to_string()])),
        Item::Fn(ItemFn { vis, sig, .. }) => Some((vis, vec![sig.ident.to_string()])),
        Item::Use(ItemUse { vis, tree, .. }) => Some((vis, imported_names(tree))),
        _ => None,
    });
    let exported = named.filter(|(visibility, _)| !matches!(visibility, Visibility::Inherited));
    exported.flat_map(|(_, names)| names).collect()
}

/// The names that an import brings in.
fn imported_names(tree: &UseTree) -> Vec<String> {
    match tree {
        UseTree::Path(next) => imported_names(&next.tree),
        UseTree::Group(group) => group.items.iter().flat_map(imported_names).collect(),
        UseTree::Name(name) => vec![name.ident.to_string()],
        UseTree::Rename(rename) => vec![rename.rename.to_string()],
        UseTree::Glob(_) => Vec::new(),
    }
}

/// Collects the paths that a file mentions.
struct Mentions<'a> {
    module: &'a Names,
    /// The child modules.
    children: BTreeSet<String>,
    imported: BTreeMap<String, Names>,
    globs: BTreeSet<Names>,
    mentioned: BTreeSet<Names>,
}

impl Mentions<'_> {
    /// The path from the root of this crate; `None` for paths into other crates.
    fn absolute(&self, path: &[String]) -> Option<Names> {
        let mut module = self.module.clone();
        let mut rest = path;
        match path.first()?.as_str() {
            "crate" => {
                module.clear();
                rest = &rest[1..];
            }
            "self" => rest = &rest[1..],
            "super" => {
                while rest.first().is_some_and(|name| name == "super") {
                    module.pop();
                    rest = &rest[1..];
                }
            }
            first if self.children.contains(first) => {}
            _ => return None,
        }
        module.extend_from_slice(rest);
        Some(module)
    }

    fn import(&mut self, tree: &UseTree, mut path: Names) {
        match tree {
            UseTree::Path(next) => {
                path.push(next.ident.to_string());
                self.import(&next.tree, path);
            }
            UseTree::Group(group) => {
                for tree in &group.items {
                    self.import(tree, path.clone());
                }
            }
            UseTree::Glob(_) => {
                let from = self.absolute(&path);
                self.globs.extend(from.clone());
                self.mentioned.extend(from);
            }
            UseTree::Name(name) => self.leaf(path, &name.ident.to_string(), &name.ident.to_string()),
            UseTree::Rename(rename) => self.leaf(path, &rename.ident.to_string(), &rename.rename.to_string()),
        }
    }

    fn leaf(&mut self, mut path: Names, name: &str, known_as: &str) {
        if name != "self" {
            path.push(name.to_owned());
        }
        let Some(target) = self.absolute(&path) else { return };
        let known_as = if known_as == "self" { path.last().map_or("", String::as_str) } else { known_as };
        // A module that its parent imports under its own name does not count as an import.
        if target != [self.module.as_slice(), &[known_as.to_owned()]].concat() {
            self.imported.insert(known_as.to_owned(), target.clone());
        }
        self.mentioned.insert(target);
    }
}

impl<'ast> Visit<'ast> for Mentions<'_> {
    fn visit_item_mod(&mut self, module: &'ast ItemMod) {
        if !is_test(&module.attrs) {
            visit_item_mod(self, module);
        }
    }

    fn visit_item_use(&mut self, item: &'ast ItemUse) {
        if !is_test(&item.attrs) {
            self.import(&item.tree, Vec::new());
        }
    }

    fn visit_path(&mut self, path: &'ast syn::Path) {
        let names: Names = path.segments.iter().map(|segment| segment.ident.to_string()).collect();
        self.mentioned.extend(self.absolute(&names));
        visit_path(self, path);
    }
}
