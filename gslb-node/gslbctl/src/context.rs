//! The context file, which selects the cluster and the certificate or token to authenticate with.

use crate::{CtlError, Result};
use gslb_identity::{Validity, create_new, create_private_dir};
use gslb_model::encoding::decode_text;
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use serde::{Deserialize, Serialize};
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

/// The name of the context file in a cluster directory.
pub const FILE_NAME: &str = "ctl.toml";

/// The header comment of the context files that `gslbctl` writes.
const HEADER: &str = "\
# Context file of gslbctl. `servers` are tried in order. Log in with `certificate` and `key`, or with
# the bearer token in the file `token`, for which GSLBCTL_TOKEN can stand in.
# Paths are relative to this file. gslbctl --context FILE, or GSLBCTL_CONTEXT, or ~/.config/gslb/ctl.toml
";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Fields {
    servers: Vec<String>,
    ca: PathBuf,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    certificate: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    token: Option<PathBuf>,
}

#[derive(Clone, Debug)]
pub struct Context {
    path: PathBuf,
    fields: Fields,
}

impl Context {
    /// Creates an operator's context file in the directory that holds their certificate. The new context lists no
    /// servers.
    pub fn create(dir: &Path) -> Result<Self> {
        let stem = if dir.join("user.pem").exists() { "user" } else { "admin" };
        let file = |extension: &str| Some(PathBuf::from(format!("{stem}.{extension}")));
        let fields = Fields {
            ca: "ca.pem".into(),
            certificate: file("pem"),
            key: file("key"),
            ..Fields::default()
        };
        let context = Self { path: dir.join(FILE_NAME), fields };
        context.save()?;
        Ok(context)
    }

    /// Creates the directory for a bearer token, with the token (mode 0600), the CA certificate and a context file.
    pub fn for_token(&self, out: &Path, token: &str) -> Result<()> {
        create_private_dir(out).map_err(|e| CtlError::unwritable(out, e))?;
        let ca = self.resolve(&self.fields.ca);
        let ca_pem = fs::read(&ca).map_err(|error| self.field_error("ca", &ca, error))?;
        let path = out.join("token");
        // Never overwrite an existing token, because it could not be recovered.
        let file = create_new(&path, 0o600);
        let written = file.and_then(|mut file| writeln!(file, "{token}"));
        written.map_err(|error| CtlError::unwritable(&path, error))?;
        let path = out.join("ca.pem");
        fs::write(&path, ca_pem).map_err(|error| CtlError::unwritable(&path, error))?;
        let fields = Fields {
            servers: self.fields.servers.clone(),
            ca: "ca.pem".into(),
            token: Some("token".into()),
            ..Fields::default()
        };
        Self { path: out.join(FILE_NAME), fields }.save()
    }

    /// Creates a context for `gslbctl login`, with a copy of the cluster's CA. Its files are named after `path`.
    pub(super) fn for_sign_in(path: &Path, servers: &[String], ca: &Path) -> Result<Self> {
        let url = |server: &String| {
            format!("https://{}", server.trim_start_matches("https://").trim_end_matches('/'))
        };
        let servers = Vec::from_iter(servers.iter().map(url));
        if let Some(server) = servers.iter().find(|server| !is_server(server)) {
            return Err(CtlError::Usage(format!(
                "--server {server}: expected HOST:PORT, such as 10.0.0.1:8053"
            )));
        }
        if path.exists() {
            // The same command is repeated after a failed sign-in.
            let is_same = |it: &Self| {
                it.fields.servers == servers
                    && fs::read(it.resolve(&it.fields.ca)).ok() == fs::read(ca).ok()
            };
            return Self::load(path).ok().filter(is_same).ok_or_else(|| {
                CtlError::Context(format!(
                    "{} exists: omit --server and --ca, or choose another --context",
                    path.display()
                ))
            });
        }
        let beside = |extension| {
            PathBuf::from(path.with_extension(extension).file_name().unwrap_or_default())
        };
        let fields = Fields {
            servers,
            ca: beside("ca.pem"),
            token: Some(beside("token")),
            ..Fields::default()
        };
        let context = Self { path: path.to_path_buf(), fields };
        context.certificates("ca", &std::path::absolute(ca).unwrap_or_default())?;
        let copy = context.resolve(&context.fields.ca);
        let copied = fs::create_dir_all(context.dir()).and_then(|()| fs::copy(ca, &copy));
        copied.map_err(|error| CtlError::unwritable(&copy, error))?;
        context.save()?;
        Ok(context)
    }

    pub(super) fn token_file(&self) -> Option<PathBuf> {
        self.fields.token.as_ref().map(|path| self.resolve(path))
    }

    /// Returns the path of the context file: `given` if set, and otherwise the default path of the current user.
    pub fn find(given: Option<&Path>) -> Result<PathBuf> {
        if let Some(path) = given {
            return Ok(path.to_path_buf());
        }
        let env_dir =
            |key: &str| std::env::var_os(key).filter(|v| !v.is_empty()).map(PathBuf::from);
        let config =
            env_dir("XDG_CONFIG_HOME").or_else(|| env_dir("HOME").map(|h| h.join(".config")));
        config.map(|c| c.join("gslb").join(FILE_NAME)).ok_or_else(|| {
            let message = "no context file: use --context FILE or set GSLBCTL_CONTEXT";
            CtlError::Context(message.to_owned())
        })
    }

    /// Reads a context file.
    pub fn load(path: &Path) -> Result<Self> {
        let shown = path.display();
        let hint =
            "`gslbctl cluster init` creates one; select it with --context FILE or GSLBCTL_CONTEXT";
        let text = fs::read(path).map(|bytes| decode_text(&bytes)).map_err(|error| {
            CtlError::Context(format!("cannot read the context file {shown}: {error}. {hint}"))
        })?;
        let fields: Fields = toml::from_str(&text).map_err(|error| {
            let line = error
                .span()
                .map(|span| text.get(..span.start).map_or(1, |t| t.matches('\n').count() + 1));
            let at = line.map_or_else(|| shown.to_string(), |line| format!("{shown}:{line}"));
            CtlError::Context(format!("{at}: {}", error.message()))
        })?;
        for server in &fields.servers {
            if !is_server(server) {
                let message = "expected https://HOST:PORT, such as https://10.0.0.1:8053";
                return Err(CtlError::Context(format!("{shown}: servers: {server:?}: {message}")));
            }
        }
        let by_certificate = fields.certificate.is_some() && fields.key.is_some();
        let neither = fields.certificate.is_none() && fields.key.is_none();
        if by_certificate == fields.token.is_some() || (!by_certificate && !neither) {
            let message = "no credentials: set `certificate` and `key`, or `token`";
            return Err(CtlError::Context(format!("{shown}: {message}")));
        }
        Ok(Self { path: path.to_path_buf(), fields })
    }

    /// Returns a copy of the context that lists only `server`.
    pub(super) fn with_only_server(&self, server: &str) -> Self {
        let fields = Fields { servers: vec![server.to_owned()], ..self.fields.clone() };
        Self { path: self.path.clone(), fields }
    }

    /// Returns a copy of the context without credentials, for users who have not signed in yet.
    pub(super) fn without_identity(&self) -> Self {
        let fields = Fields { certificate: None, key: None, token: None, ..self.fields.clone() };
        Self { path: self.path.clone(), fields }
    }

    /// Returns the bearer token, if the context uses one. `GSLBCTL_TOKEN` overrides the token file, for CI pipelines.
    pub(super) fn token(&self) -> Result<Option<String>> {
        let Some(path) = &self.fields.token else { return Ok(None) };
        let given = std::env::var("GSLBCTL_TOKEN").unwrap_or_default();
        if !given.trim().is_empty() {
            return Ok(Some(given.trim().to_owned()));
        }
        let path = self.resolve(path);
        let advise =
            |error| format!("{error}. Run gslbctl login, or set GSLBCTL_TOKEN, which is empty");
        let text = fs::read(&path)
            .map(|bytes| decode_text(&bytes))
            .map_err(|e| self.field_error("token", &path, advise(e)))?;
        Ok(Some(text.trim().to_owned()))
    }

    /// Adds a node's API address (`HOST:PORT`) and saves the file.
    pub fn add_server(&mut self, api: &str) -> Result<()> {
        let server = format!("https://{api}");
        if !self.fields.servers.contains(&server) {
            self.fields.servers.push(server);
            self.save()?;
        }
        Ok(())
    }

    /// Removes the API address of a node that leaves the cluster, and saves the file. `others` are the API addresses of
    /// the remaining nodes. If the file lists no remaining node, all addresses in `others` are added.
    pub(super) fn drop_server(&mut self, api: &str, others: &[String]) -> Result<()> {
        let server = format!("https://{api}");
        if !self.fields.servers.contains(&server) {
            return Ok(());
        }
        self.fields.servers.retain(|known| *known != server);
        let others: Vec<String> = others.iter().map(|api| format!("https://{api}")).collect();
        if !others.iter().any(|other| self.fields.servers.contains(other)) {
            self.fields.servers.extend(others);
        }
        self.save()
    }

    /// Returns the CA certificates that verify the nodes, as PEM.
    pub(super) fn ca_pem(&self) -> Result<String> {
        let path = self.resolve(&self.fields.ca);
        fs::read_to_string(&path).map_err(|error| self.field_error("ca", &path, error))
    }

    /// Returns the URLs of the nodes, in the order in which they are tried.
    pub fn servers(&self) -> &[String] {
        &self.fields.servers
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the directory of the context file, which is the cluster directory or a user's directory.
    pub(super) fn dir(&self) -> PathBuf {
        self.path.parent().map_or_else(PathBuf::new, Path::to_path_buf)
    }

    /// Builds the TLS configuration that verifies the nodes and presents the operator's certificate, if there is one.
    pub fn tls(&self) -> Result<ClientConfig> {
        let mut roots = RootCertStore::empty();
        // Trust every certificate in the CA file, because the file has two during a CA rotation.
        for ca in self.certificates("ca", &self.fields.ca)? {
            roots.add(ca).map_err(|e| self.field_error("ca", &self.resolve(&self.fields.ca), e))?;
        }
        let provider = gslb_identity::crypto::provider();
        let config = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(|e| CtlError::Context(format!("TLS cannot be set up: {e}")))?
            .with_root_certificates(roots);
        let (Some(certificate), Some(key)) = (&self.fields.certificate, &self.fields.key) else {
            return Ok(config.with_no_client_auth());
        };
        let chain = self.certificates("certificate", certificate)?;
        let key_path = self.resolve(key);
        let key = PrivateKeyDer::from_pem_file(&key_path)
            .map_err(|e| self.field_error("key", &key_path, e))?;
        config.with_client_auth_cert(chain, key).map_err(|e| {
            self.field_error("key", &key_path, format!("it does not match the certificate: {e}"))
        })
    }

    /// Returns the validity periods of the CA certificates and, unless a token is used, of the operator's certificate.
    pub(super) fn validity(&self) -> Result<Validity> {
        let own = self.fields.certificate.as_ref();
        let own = own.map(|path| self.certificates("certificate", path)).transpose()?;
        Ok(Validity::from_chain(
            &own.unwrap_or_default(),
            &self.certificates("ca", &self.fields.ca)?,
        )?)
    }

    /// Reads all certificates from a PEM file. Fails if the file contains none.
    fn certificates(&self, field: &str, path: &Path) -> Result<Vec<CertificateDer<'static>>> {
        let path = self.resolve(path);
        let all = CertificateDer::pem_file_iter(&path).and_then(Iterator::collect);
        match all {
            Ok(all) if Vec::is_empty(&all) => {
                Err(self.field_error(field, &path, "it contains no certificate"))
            }
            Ok(all) => Ok(all),
            Err(error) => Err(self.field_error(field, &path, error)),
        }
    }

    fn resolve(&self, path: &Path) -> PathBuf {
        self.path.parent().unwrap_or(Path::new(".")).join(path)
    }

    fn field_error(&self, field: &str, path: &Path, error: impl std::fmt::Display) -> CtlError {
        let (own, path) = (self.path.display(), path.display());
        CtlError::Context(format!("{own}: {field}: cannot use {path}: {error}"))
    }

    fn save(&self) -> Result<()> {
        let shown = self.path.display();
        let write_error = |error: &dyn std::fmt::Display| {
            CtlError::File(format!("cannot write the context file {shown}: {error}"))
        };
        let text = toml::to_string(&self.fields).map_err(|error| write_error(&error))?;
        // Write a temporary file and rename it, so that readers never see a partial file.
        let temporary = self.path.with_extension("toml.tmp");
        fs::write(&temporary, format!("{HEADER}{text}")).map_err(|error| write_error(&error))?;
        fs::rename(&temporary, &self.path).map_err(|error| write_error(&error))
    }
}

/// Returns whether `text` is a URL of the form `https://HOST:PORT`, without path or query.
fn is_server(text: &str) -> bool {
    let Ok(url) = reqwest::Url::parse(text) else { return false };
    url.scheme() == "https" && url.has_host() && url.path() == "/" && url.query().is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(text: &str) -> Result<Context, String> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(FILE_NAME);
        fs::write(&path, text).unwrap();
        let prefix = format!("{}/", dir.path().display());
        Context::load(&path).map_err(|error| error.to_string().replace(&prefix, ""))
    }

    const REST: &str = "ca = \"ca.pem\"\ncertificate = \"admin.pem\"\nkey = \"admin.key\"\n";

    #[test]
    fn invalid_context_error_includes_line() {
        let unknown = load(&format!("servers = []\n{REST}color = 1\n")).unwrap_err();
        assert!(unknown.starts_with("ctl.toml:5: unknown field `color`"), "{unknown}");
        let server = load(&format!("servers = [\"10.0.0.1:8053\"]\n{REST}")).unwrap_err();
        assert!(server.contains("https://HOST:PORT"), "{server}");
        let missing = Context::load(Path::new("/nowhere/ctl.toml")).unwrap_err();
        assert_eq!(missing.exit_code(), 2);
        assert!(missing.to_string().contains("gslbctl cluster init"), "{missing}");
    }

    #[test]
    fn missing_certificate_error_names_the_field() {
        let context = load(&format!("servers = []\n{REST}")).unwrap();
        let error = context.tls().unwrap_err().to_string();
        assert!(error.contains("ca: cannot use") && error.contains("ca.pem"), "{error}");
    }

    #[test]
    fn context_requires_either_certificate_or_token() {
        let head = "servers = []\nca = \"ca.pem\"\n";
        assert!(load(&format!("{head}token = \"token\"\n")).is_ok());
        for rest in ["", "key = \"k\"\n", "token = \"t\"\nkey = \"k\"\n"] {
            let error = load(&format!("{head}{rest}")).unwrap_err();
            assert!(error.contains("`certificate` and `key`, or `token`"), "{rest}: {error}");
        }
        assert!(load(&format!("servers = []\n{REST}token = \"t\"\n")).is_err());
    }

    #[test]
    fn token_file_is_private_and_never_overwritten() {
        use std::os::unix::fs::PermissionsExt;
        let dir = tempfile::tempdir().unwrap();
        let mut context = Context::create(dir.path()).unwrap();
        context.add_server("10.0.0.1:8053").unwrap();
        fs::write(dir.path().join("ca.pem"), "the authority").unwrap();
        let out = dir.path().join("ci");
        context.for_token(&out, "gslb_ci_00").unwrap();
        let mode = fs::metadata(out.join("token")).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        let read = Context::load(&out.join(FILE_NAME)).unwrap();
        assert_eq!(read.token().unwrap().as_deref(), Some("gslb_ci_00"));
        assert_eq!(read.servers(), context.servers());
        assert!(context.for_token(&out, "gslb_ci_11").is_err());
        assert_eq!(read.token().unwrap().as_deref(), Some("gslb_ci_00"));
    }

    #[test]
    fn servers_are_saved_without_duplicates() {
        let dir = tempfile::tempdir().unwrap();
        let mut context = Context::create(dir.path()).unwrap();
        context.add_server("10.0.0.1:8053").unwrap();
        context.add_server("10.0.0.1:8053").unwrap();
        let read = Context::load(context.path()).unwrap();
        assert_eq!(read.servers(), ["https://10.0.0.1:8053"]);
    }

    #[test]
    fn dropping_a_server_keeps_a_current_one() {
        let dir = tempfile::tempdir().unwrap();
        let mut context = Context::create(dir.path()).unwrap();
        for api in ["10.0.0.1:8053", "10.0.0.2:8053"] {
            context.add_server(api).unwrap();
        }
        let [two, three, four] = [2, 3, 4].map(|host| format!("10.0.0.{host}:8053"));
        context.drop_server(&four, &[]).unwrap();
        context.drop_server("10.0.0.1:8053", &[two.clone(), three.clone()]).unwrap();
        assert_eq!(context.servers(), [format!("https://{two}")]);
        // After node `two` is removed, the context lists only `three`, which is no longer a member. The address of the
        // remaining member `four` must therefore be added.
        context.add_server(&three).unwrap();
        context.drop_server(&two, std::slice::from_ref(&four)).unwrap();
        let read = Context::load(context.path()).unwrap();
        assert_eq!(read.servers(), [three, four].map(|api| format!("https://{api}")));
    }
}
