using System.Net;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>The credentials and trusted CAs for connecting to a cluster over etcd's protocol.</summary>
internal sealed record EtcdLogin
{
    /// <summary>The CAs that signed the servers' certificates; null for those that this machine trusts.</summary>
    internal X509Certificate2Collection? Authorities { get; init; }

    /// <summary>The client certificate with its chain; null for none.</summary>
    internal SslStreamCertificateContext? Certificate { get; init; }

    /// <summary>The user name; null for no login.</summary>
    internal string? User { get; init; }

    internal string Password { get; init; } = "";

    /// <summary>A token that goes with each request; null for none.</summary>
    internal string? Token { get; init; }

    /// <summary>
    /// Reads the environment variables of <c>etcdctl</c>. A password on the command line would be visible to other
    /// users.
    /// </summary>
    /// <exception cref="IOException">A file can't be read, or holds something else.</exception>
    internal static EtcdLogin OfEnvironment(Terminal terminal)
    {
        string? Value(string name) => terminal.Environment($"ETCDCTL_{name}") is { Length: > 0 } value ? value : null;
        // As in etcdctl, ETCDCTL_USER is "name" or "name:password".
        var user = Value("USER")?.Split(':', 2);
        return new EtcdLogin
        {
            Authorities = Value("CACERT") is { } authorities
                ? GlobalOptions.ReadAuthorities(authorities, terminal)
                : null,
            Certificate = ReadCertificate(Value("CERT"), Value("KEY"), "ETCDCTL_CERT and ETCDCTL_KEY"),
            User = user?[0],
            Password = user is [_, var password] ? password : Value("PASSWORD") ?? "",
        };
    }

    /// <summary>Uses the same credentials as the other commands use for the cluster.</summary>
    /// <exception cref="IOException">A file can't be read, or holds something else.</exception>
    internal static EtcdLogin Of(RaftClusterOptions client) =>
        new()
        {
            Authorities = client.Authorities,
            Certificate = ReadCertificate(client.CertificateFile, client.KeyFile, "--cert and --cert-key"),
            Token = client.Token,
        };

    /// <summary>Creates an HTTP handler that connects with these certificates.</summary>
    internal SocketsHttpHandler Handler(TimeSpan connectTimeout)
    {
        var handler = new SocketsHttpHandler
        {
            // gRPC without TLS does not get through an HTTP proxy.
            UseProxy = false,
            ConnectCallback = HappyEyeballs.Through(HostResolver.Members),
            ConnectTimeout = connectTimeout,
            EnableMultipleHttp2Connections = true,
            InitialHttp2StreamWindowSize = 1 << 20,
            KeepAlivePingDelay = TimeSpan.FromSeconds(5),
            KeepAlivePingTimeout = TimeSpan.FromSeconds(5),
            AutomaticDecompression = DecompressionMethods.None,
        };
        if (Authorities is not null)
        {
            handler.SslOptions.CertificateChainPolicy = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                RevocationMode = X509RevocationMode.NoCheck,
            };
            handler.SslOptions.CertificateChainPolicy.CustomTrustStore.AddRange(Authorities);
        }

        handler.SslOptions.ClientCertificateContext = Certificate;
        return handler;
    }

    /// <summary>
    /// Reads a client certificate and its key from PEM files; null if no file is named. Without a key file, the key is
    /// in the certificate's file. <paramref name="settingNames"/> is for the error message.
    /// </summary>
    private static SslStreamCertificateContext? ReadCertificate(string? file, string? keyFile, string settingNames)
    {
        if (file is null)
        {
            return null;
        }

        try
        {
            var text = PemFile.TextOf(TextFile.ReadBytes(file));
            var chain = new X509Certificate2Collection();
            chain.ImportFromPem(text);
            var client = X509Certificate2.CreateFromPem(text, PemFile.TextOf(TextFile.ReadBytes(keyFile ?? file)));
            return SslStreamCertificateContext.Create(PemFile.ForTls(client), chain, offline: true);
        }
        catch (Exception wrong) when (wrong is CryptographicException or ArgumentException)
        {
            throw new IOException(
                $"{settingNames} must specify a valid certificate and its key: {wrong.Message}",
                wrong
            );
        }
    }
}
