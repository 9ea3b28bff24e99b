using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// A minimal certificate authority, stored as PEM files in a folder. Keys use the curve P-256 and are readable only by
/// their owner.
/// </summary>
internal static class CertificateFiles
{
    internal const string Authority = "ca";

    private static readonly Oid _serverAuthentication = new("1.3.6.1.5.5.7.3.1");
    private static readonly Oid _clientAuthentication = new("1.3.6.1.5.5.7.3.2");

    /// <summary>How far certificates are backdated, so that a machine with a slow clock accepts them.</summary>
    private static readonly TimeSpan _backdating = TimeSpan.FromHours(1);

    /// <summary>Makes a CA.</summary>
    /// <param name="folder">Where its files go.</param>
    /// <param name="validity">The validity period.</param>
    /// <param name="now">The current time.</param>
    /// <returns>The files that were made.</returns>
    /// <exception cref="IOException">A file already exists or can't be written.</exception>
    internal static string[] MakeAuthority(string folder, TimeSpan validity, DateTimeOffset now)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=RaftCluster CA", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(
            new X509BasicConstraintsExtension(
                certificateAuthority: true,
                hasPathLengthConstraint: true,
                pathLengthConstraint: 0,
                critical: true
            )
        );
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign, critical: true)
        );
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        using var made = request.CreateSelfSigned(now - _backdating, now + validity);
        return Write(folder, Authority, made.ExportCertificatePem(), key);
    }

    /// <summary>
    /// Makes a new CA the folder's signer. <c>ca.crt</c> then lists the new CA first, followed by the old ones. The new
    /// files are made in a subfolder and moved one by one, so that a second call can complete an interrupted one.
    /// </summary>
    /// <param name="folder">Where the old CA is.</param>
    /// <param name="hasBegun">Whether <c>ca.crt</c> has the new CA already.</param>
    /// <param name="validity">The validity period.</param>
    /// <param name="now">The current time.</param>
    internal static void AddAuthority(string folder, bool hasBegun, TimeSpan validity, DateTimeOffset now)
    {
        var next = Path.Combine(folder, "next-ca");
        var (certificate, key) = ($"{Authority}.crt", $"{Authority}.key");
        if (!hasBegun)
        {
            RemoveNext();
            var both = MakeAuthority(next, validity, now)[0];
            File.AppendAllText(both, File.ReadAllText(Path.Combine(folder, certificate)));
            DirectoryEntries.Move(both, Path.Combine(folder, certificate), overwrite: true);
        }

        if (File.Exists(Path.Combine(next, key)))
        {
            DirectoryEntries.Move(Path.Combine(next, key), Path.Combine(folder, key), overwrite: true);
        }

        RemoveNext();

        void RemoveNext()
        {
            if (Directory.Exists(next))
            {
                DirectoryEntries.Delete(Path.Combine(next, certificate));
                DirectoryEntries.Delete(Path.Combine(next, key));
                DirectoryEntries.RetryWhileInUse(() => Directory.Delete(next));
            }
        }
    }

    /// <summary>Makes a node's certificate, signed by the CA of the folder.</summary>
    /// <param name="folder">Where the CA is, and the files go.</param>
    /// <param name="node">The node's id.</param>
    /// <param name="addresses">The DNS names and IP addresses at which clients reach the node.</param>
    /// <param name="validity">The validity period, capped at the CA's expiry.</param>
    /// <param name="now">The current time.</param>
    /// <param name="target">Another folder for the files.</param>
    /// <returns>The files that were made.</returns>
    /// <exception cref="IOException">The CA is missing, or a file already exists or can't be written.</exception>
    /// <exception cref="ArgumentException">An address is neither a DNS name nor an IP address.</exception>
    internal static string[] MakeNode(
        string folder,
        string node,
        IEnumerable<string> addresses,
        TimeSpan validity,
        DateTimeOffset now,
        string? target = null
    )
    {
        using var authority = ReadAuthority(folder);
        // The certificate names the node's id, its addresses, and the loopback addresses.
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName(CheckedDnsName(node));
        foreach (
            var address in addresses
                .Append("localhost")
                .Append("127.0.0.1")
                .Distinct()
                .Where(address => address != node)
        )
        {
            if (IpText.TryParse(address, out var ip))
            {
                names.AddIpAddress(ip);
            }
            else
            {
                names.AddDnsName(CheckedDnsName(address));
            }
        }

        // A node also connects to the other nodes, so it is both a server and a client.
        return MakeSigned(
            target ?? folder,
            authority,
            node,
            [_serverAuthentication, _clientAuthentication],
            names.Build(),
            validity,
            now
        );
    }

    /// <summary>
    /// Creates a client certificate, signed by the folder's CA. It names no host, so it can't be used as a node's
    /// certificate.
    /// </summary>
    /// <inheritdoc cref="MakeNode"/>
    /// <param name="folder">Where the CA is, and the files go.</param>
    /// <param name="name">The name of the client's token.</param>
    /// <param name="validity">The validity period, capped at the CA's expiry.</param>
    /// <param name="now">The current time.</param>
    internal static string[] MakeClient(string folder, string name, TimeSpan validity, DateTimeOffset now)
    {
        if (
            name.Length is 0 or > 64
            || !name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.' or ':' or '@')
        )
        {
            throw new ArgumentException(
                $"'{name}' is not a valid token name: use 1 to 64 letters, digits, '-', '_', '.', ':' or '@'."
            );
        }

        using var authority = ReadAuthority(folder);
        return MakeSigned(folder, authority, name, [_clientAuthentication], names: null, validity, now);
    }

    private static string[] MakeSigned(
        string folder,
        X509Certificate2 authority,
        string name,
        OidCollection uses,
        X509Extension? names,
        TimeSpan validity,
        DateTimeOffset now
    )
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(
            new X509BasicConstraintsExtension(
                certificateAuthority: false,
                hasPathLengthConstraint: false,
                pathLengthConstraint: 0,
                critical: true
            )
        );
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true)
        );
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(uses, critical: false));
        if (names is not null)
        {
            request.CertificateExtensions.Add(names);
        }

        // A CA that another tool has made may lack the identifier.
        if (authority.Extensions.OfType<X509SubjectKeyIdentifierExtension>().FirstOrDefault() is { } identifier)
        {
            request.CertificateExtensions.Add(
                X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier(identifier)
            );
        }

        var end = now + validity;
        var authorityExpiry = new DateTimeOffset(authority.NotAfter.ToUniversalTime(), TimeSpan.Zero);
        if (authorityExpiry <= now)
        {
            throw new IOException($"The CA has expired at {authorityExpiry:u}. {Failure.ExpiredAuthorityHint}");
        }

        using var made = request.Create(
            authority,
            now - _backdating,
            end < authorityExpiry ? end : authorityExpiry,
            serialNumber: RandomNumberGenerator.GetBytes(16)
        );
        return Write(folder, name, made.ExportCertificatePem(), key);
    }

    private static X509Certificate2 ReadAuthority(string folder)
    {
        var certificate = Path.Combine(folder, $"{Authority}.crt");
        var key = Path.Combine(folder, $"{Authority}.key");
        if (!File.Exists(certificate) || !File.Exists(key))
        {
            throw new FileNotFoundException(
                $"{folder} has no CA: run 'raftctl cert ca' to create ca.crt and ca.key there."
            );
        }

        try
        {
            return X509Certificate2.CreateFromPemFile(certificate, key);
        }
        catch (Exception damaged) when (damaged is CryptographicException or ArgumentException)
        {
            throw new IOException(
                $"{certificate} and {key} are not a valid CA certificate and key: {damaged.Message}",
                damaged
            );
        }
    }

    private static string CheckedDnsName(string text) =>
        Uri.CheckHostName(text.StartsWith("*.", StringComparison.Ordinal) ? text[2..] : text) == UriHostNameType.Dns
            ? text
            : throw new ArgumentException($"'{text}' is neither a host name nor an IP address.");

    private static string[] Write(string folder, string name, string certificate, ECDsa key)
    {
        _ = Directory.CreateDirectory(folder);
        var certificateFile = Path.Combine(folder, $"{name}.crt");
        var keyFile = Path.Combine(folder, $"{name}.key");
        string[] files = [certificateFile, keyFile];
        if (Array.Find(files, File.Exists) is { } existing)
        {
            throw new IOException($"{existing} already exists: move it away first.");
        }

        // Write the key first, because a certificate without its key is useless.
        using (var writer = new StreamWriter(PrivateFolder.CreateFile(keyFile, FileMode.CreateNew)))
        {
            writer.WriteLine(key.ExportPkcs8PrivateKeyPem());
        }

        File.WriteAllText(certificateFile, certificate + "\n");
        return files;
    }
}
