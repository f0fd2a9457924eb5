//! Checkout of kubernetes/kubernetes: its packages by import path, each read when it is first needed.

use super::declaration::{Declaration, Keyword, Source};
use super::tokens::{self, Token, split};
use super::types::Type;
use crate::failure::Failure;
use crate::file::{entries, read_text};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::rc::Rc;

/// Longest chain of types or constants that are defined by each other. A longer one is a cycle.
pub(crate) const NESTING_MAX: usize = 32;

/// Directories with Go packages, and the import path of each. The first that has a package wins.
const ROOTS: [(&str, &str); 6] = [
    ("cmd", "k8s.io/kubernetes/cmd/"),
    ("pkg", "k8s.io/kubernetes/pkg/"),
    ("plugin", "k8s.io/kubernetes/plugin/"),
    ("third_party", "k8s.io/kubernetes/third_party/"),
    ("staging/src", ""),
    ("vendor", ""),
];

/// Source tree of one version of Kubernetes.
pub(crate) struct Checkout {
    root: PathBuf,
    /// Directories of all packages, by import path.
    directories: BTreeMap<String, PathBuf>,
    packages: RefCell<BTreeMap<String, Rc<Package>>>,
}

/// Declarations of a package, for all platforms, without tests and generated code.
pub(crate) struct Package {
    /// Import path.
    pub(crate) path: String,
    pub(crate) declarations: Vec<Rc<Declaration>>,
    directory: PathBuf,
}

impl Checkout {
    /// Lists the packages below `root`.
    pub(crate) fn open(root: &Path) -> Result<Checkout, Failure> {
        if !root.join("staging/src/k8s.io/api").is_dir() {
            let reason = "has no staging/src/k8s.io/api; name the top of a checkout of kubernetes/kubernetes";
            return Err(Failure::file(root, reason));
        }

        let mut directories = BTreeMap::new();
        for (directory, prefix) in ROOTS.iter().filter(|(directory, _)| root.join(directory).is_dir()) {
            list_packages(&root.join(directory), prefix, &mut directories)?;
        }
        Ok(Checkout { root: root.to_owned(), directories, packages: RefCell::default() })
    }

    /// Adds the standard library of the Go installation in `goroot`.
    pub(crate) fn add_standard_library(&mut self, goroot: &Path) -> Result<(), Failure> {
        let mut library = BTreeMap::new();
        list_packages(&goroot.join("src"), "", &mut library)?;
        self.directories.extend(library.into_iter().filter(|(path, _)| !path.starts_with("cmd/")));
        Ok(())
    }

    /// Top directory.
    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// Import paths of all packages, in order.
    pub(crate) fn import_paths(&self) -> impl Iterator<Item = &str> {
        self.directories.keys().map(String::as_str)
    }

    /// Directory of a package.
    pub(crate) fn directory(&self, path: &str) -> Result<&Path, Failure> {
        let directory = self.directories.get(path).map(PathBuf::as_path);
        directory.ok_or_else(|| Failure::file(&self.root, format!("has no package {path}")))
    }

    /// Name in the package clause, which is found without parsing the package.
    pub(crate) fn package_name(&self, path: &str) -> Result<Option<String>, Failure> {
        for file in go_files(self.directory(path)?)? {
            let text = read_text(&file)?;
            let clause = text.lines().find_map(|line| line.strip_prefix("package "));
            let name = clause.and_then(|rest| rest.split(' ').next());
            // Programs that generate a package often lie in its directory.
            if let Some(name) = name.filter(|name| *name != "main") {
                return Ok(Some(name.to_owned()));
            }
        }
        Ok(None)
    }

    /// The package with an import path.
    pub(crate) fn package(&self, path: &str) -> Result<Rc<Package>, Failure> {
        if let Some(package) = self.packages.borrow().get(path) {
            return Ok(Rc::clone(package));
        }

        let directory = self.directory(path)?.to_owned();
        let mut declarations = Vec::new();
        for file in go_files(&directory)? {
            let text = read_text(&file)?;
            if !is_generated(&text) {
                declarations.extend(Declaration::read_all(&file, path, &text)?.into_iter().map(Rc::new));
            }
        }

        let package = Rc::new(Package { path: path.to_owned(), declarations, directory });
        self.packages.borrow_mut().insert(path.to_owned(), Rc::clone(&package));
        Ok(package)
    }

    /// Declarations in a generated file of a package, which [`Checkout::package`] skips; none if there is no such file.
    pub(crate) fn generated_file(&self, path: &str, name: &str) -> Result<Vec<Declaration>, Failure> {
        let file = self.directory(path)?.join(name);
        if !file.exists() {
            return Ok(Vec::new());
        }
        Declaration::read_all(&file, path, &read_text(&file)?)
    }

    /// All packages that were read so far.
    pub(crate) fn packages_read(&self) -> Vec<Rc<Package>> {
        self.packages.borrow().values().cloned().collect()
    }

    /// Minor version, such as `1.36`.
    pub(crate) fn version(&self) -> Result<String, Failure> {
        self.string_constant("k8s.io/component-base/version", "DefaultKubeBinaryVersion")
    }

    /// Value of a string constant of a package.
    pub(crate) fn string_constant(&self, package: &str, name: &str) -> Result<String, Failure> {
        let constant = self.package(package)?.require(name)?;
        self.string(&constant.source, &constant.tokens[..1])
    }

    /// Declaration that the name `ty` means in the file `source`; `None` for predeclared and unnamed types.
    pub(crate) fn lookup(&self, source: &Source, ty: &Type) -> Result<Option<Rc<Declaration>>, Failure> {
        let Type::Named { import, name } = ty else { return Ok(None) };
        let path = match import {
            Some(import) => source.imports.get(import.as_str()),
            None => Some(&source.package),
        };
        match path.filter(|path| self.directories.contains_key(*path)) {
            Some(path) => Ok(self.package(path)?.find(name)),
            None => Ok(None),
        }
    }

    /// Like [`Checkout::lookup`], and follows `type A = B`.
    pub(crate) fn resolve(&self, source: &Source, ty: &Type) -> Result<Option<Rc<Declaration>>, Failure> {
        let Some(mut found) = self.lookup(source, ty)? else { return Ok(None) };
        for _ in 0..NESTING_MAX {
            let target =
                if found.is_alias() { self.lookup(&found.source, &found.definition())? } else { None };
            match target {
                Some(target) => found = target,
                None => return Ok(Some(found)),
            }
        }
        Err(found.error("this alias is part of a cycle"))
    }

    /// Value of an expression of string literals, constants, conversions and `+`.
    pub(crate) fn string(&self, source: &Source, expression: &[Token]) -> Result<String, Failure> {
        self.evaluate(source, expression, NESTING_MAX)?.ok_or_else(|| {
            let line = expression.first().map_or(1, |token| token.line);
            source.error(line, format!("`{}` is no constant string", tokens::text(expression)))
        })
    }

    fn evaluate(
        &self,
        source: &Source,
        expression: &[Token],
        depth: usize,
    ) -> Result<Option<String>, Failure> {
        let Some(depth) = depth.checked_sub(1) else { return Ok(None) };
        let mut value: Option<String> = None;
        for term in split(expression, "+") {
            let part = if let Some(open) = tokens::position(term, |token| token.is("(")) {
                let called = self.lookup(source, &Type::parse(&term[..open]))?;
                let is_conversion = term[0].is("string")
                    || called.is_some_and(|declaration| declaration.keyword == Keyword::Type);
                if is_conversion { self.evaluate(source, tokens::inside(term, open), depth)? } else { None }
            } else if let Some(constant) = self.lookup(source, &Type::parse(term))? {
                self.evaluate(&constant.source, constant.value().unwrap_or_default(), depth)?
            } else {
                term[0].string()
            };
            let Some(part) = part else { return Ok(None) };
            value.get_or_insert_default().push_str(&part);
        }
        Ok(value)
    }
}

impl Package {
    /// The function, type, constant or variable with a name.
    pub(crate) fn find(&self, name: &str) -> Option<Rc<Declaration>> {
        self.declarations
            .iter()
            .find(|declaration| declaration.name == name && declaration.receiver.is_none())
            .cloned()
    }

    /// Like [`Package::find`], with an error if there is none.
    pub(crate) fn require(&self, name: &str) -> Result<Rc<Declaration>, Failure> {
        self.find(name).ok_or_else(|| self.error(&format!("declares no {name}")))
    }

    /// A method that is declared for `receiver` itself.
    pub(crate) fn method(&self, receiver: &str, name: &str) -> Option<&Declaration> {
        let mut all = self.declarations.iter().map(Rc::as_ref);
        all.find(|declaration| declaration.name == name && declaration.receiver.as_deref() == Some(receiver))
    }

    /// Error that names the directory.
    pub(crate) fn error(&self, reason: &str) -> Failure {
        Failure::file(&self.directory, reason)
    }
}

/// Adds the packages below `directory`. Does not follow links, by which old checkouts vendor `staging`.
fn list_packages(
    directory: &Path,
    prefix: &str,
    found: &mut BTreeMap<String, PathBuf>,
) -> Result<(), Failure> {
    let failed = |error| Failure::file(directory, error);
    for entry in fs::read_dir(directory).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.file_type().map_err(failed)?.is_dir() {
            if name != "testdata" && !name.starts_with(['.', '_']) {
                list_packages(&entry.path(), &format!("{prefix}{name}/"), found)?;
            }
        } else if is_go_file(&name) {
            found.entry(prefix.trim_end_matches('/').to_owned()).or_insert_with(|| directory.to_owned());
        }
    }
    Ok(())
}

fn go_files(directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    let mut files = entries(directory)?;
    files.retain(|path| {
        path.file_name().is_some_and(|name| is_go_file(&name.to_string_lossy())) && path.is_file()
    });
    Ok(files)
}

fn is_go_file(name: &str) -> bool {
    name.ends_with(".go") && !name.ends_with("_test.go") && !name.starts_with(['.', '_'])
}

/// Whether a file has Go's mark of generated code. The output of register-gen counts as source: it names the group.
fn is_generated(text: &str) -> bool {
    let mut head = text.lines().take_while(|line| !line.starts_with("package "));
    head.any(|line| line.starts_with("// Code generated ") && !line.contains("register-gen"))
}
