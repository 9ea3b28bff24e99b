using System.Collections.Immutable;
using System.Net;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Configuration;

/// <content>
/// The addresses that the node listens on and advertises, and TLS. <c>_specified[name]</c> is null for an option that
/// was not given. <c>AddError</c> records an error, and the reading continues. The checks of <c>Addresses</c> return
/// the error, or null.
/// </content>
public sealed partial class OptionReader
{
    /// <summary>
    /// Reads <c>--http</c>. Without it, the URL is that of <paramref name="self"/>, this node's entry in
    /// <c>--members</c>, or else the default. After an error it returns a usable value too, so that all errors are
    /// reported together.
    /// </summary>
    private Uri ReadUrl(Member? self, TlsOptions? tls)
    {
        var scheme = tls is { IsOptional: false } ? "https" : "http";
        var fallback = self?.Url ?? new Uri($"{scheme}://{NodeOptions.DefaultHttp}");
        if (_specified["http"] is not { } specified)
        {
            // The default has the right scheme already. A URL from --members may not.
            return self is null ? fallback : CheckScheme("members", fallback, tls);
        }

        if (Addresses.ReadUrl(specified.Text, out var url) is { } error)
        {
            AddError("http", $"'{specified.Text}' {error}");
            return fallback;
        }

        return CheckScheme("http", url, tls);
    }

    /// <summary>
    /// Requires https with TLS, and http without it. With <c>--tls-optional</c> both are allowed. An error names the
    /// option <paramref name="name"/>.
    /// </summary>
    private Uri CheckScheme(string name, Uri url, TlsOptions? tls)
    {
        var hasTls = tls is not null;
        if (tls is not { IsOptional: true } && hasTls != (url.Scheme == Uri.UriSchemeHttps))
        {
            AddError(
                name,
                tls is not null
                    ? $"{Addresses.Format(url)} starts with http: with --tls-cert the API is at https"
                    : $"{Addresses.Format(url)} starts with https, which requires --tls-cert"
            );
        }

        return url;
    }

    /// <summary>Reads the TLS options; null if TLS is off, or one of its three files is missing.</summary>
    private TlsOptions? ReadTls()
    {
        // TLS needs all three files. Without any of them it is off, and its other options are errors.
        string[] names = ["tls-cert", "tls-key", "tls-ca"];
        if (!Array.Exists(names, IsSpecified))
        {
            foreach (var dependent in (string[])["tls-name", "tls-optional", "tls-client-ca", "tls-client-required"])
            {
                if (IsSpecified(dependent))
                {
                    AddError(dependent, "requires --tls-cert");
                }
            }

            return null;
        }

        foreach (var missing in names.Where(name => !IsSpecified(name)))
        {
            AddError(missing, $"is missing: it is required with --{Array.Find(names, IsSpecified)}");
        }

        // A DNS name that every node's certificate must have, for CAs that sign other certificates too.
        var sharedName = IsSpecified("tls-name") ? Text("tls-name") : null;
        if (sharedName is not null && Uri.CheckHostName(sharedName) != UriHostNameType.Dns)
        {
            AddError("tls-name", $"'{sharedName}' is not a DNS name, such as nodes.raft.example.com");
        }

        var clientCaFile = IsSpecified("tls-client-ca") ? ReadFilePath("tls-client-ca") : null;
        var isClientRequired = ReadSwitch("tls-client-required");
        if (clientCaFile is null && isClientRequired)
        {
            AddError("tls-client-required", "requires --tls-client-ca: the CAs that sign clients' certificates");
        }
        else if (clientCaFile is not null && !isClientRequired && !IsSpecified("admin-token-file"))
        {
            // A client without a certificate would still be admitted, and need no token either.
            AddError(
                "tls-client-ca",
                "does not restrict access by itself: it requires --admin-token-file, --tls-client-required, or both"
            );
        }

        return Array.TrueForAll(names, IsSpecified)
            ? new TlsOptions(
                Certificate: ReadFilePath(names[0]),
                Key: ReadFilePath(names[1]),
                Authorities: ReadFilePath(names[2]),
                Name: sharedName,
                IsOptional: ReadSwitch("tls-optional"),
                ClientAuthorities: clientCaFile,
                IsClientRequired: isClientRequired
            )
            : null;
    }

    /// <summary>Reads <c>--peer</c>, with the same fallbacks as <see cref="ReadUrl"/>.</summary>
    private PeerAddress ReadPeer(Member? self)
    {
        var fallback = self?.Peer ?? IPEndPoint.Parse(NodeOptions.DefaultPeer);
        if (_specified["peer"] is not { } specified)
        {
            return fallback;
        }

        if (Addresses.ReadPeer(specified.Text, out var peer) is { } error)
        {
            AddError("peer", $"'{specified.Text}' {error}");
            return fallback;
        }

        return peer;
    }

    private IPAddress? ReadListen()
    {
        if (_specified["listen"] is not { } specified)
        {
            return null;
        }

        if (!IpText.TryParse(specified.Text, out var address))
        {
            AddError("listen", $"'{specified.Text}' is not an IP address");
        }

        return address;
    }

    /// <summary>
    /// Requires loopback addresses unless <paramref name="allowsRemote"/> is set, which it is for a secured node and
    /// with <c>--insecure</c>. It checks the listening addresses, because the advertised ones may belong to an
    /// intermediary.
    /// </summary>
    private void CheckListen(Uri http, PeerAddress peer, IPAddress? listen, bool allowsRemote)
    {
        // If an advertised host is a DNS name, only --listen says where to listen.
        if (Addresses.CheckListen(http, peer, listen) is { } error)
        {
            AddError("listen", $"is missing: {error}");
            return;
        }

        if (allowsRemote)
        {
            return;
        }

        if (listen is not null)
        {
            CheckLoopback("listen", listen);
            return;
        }

        // Without --listen, the node listens on the advertised addresses. The first check has shown that they are IPs.
        CheckLoopback("http", Addresses.ListenEndPoint(http.Host, http.Port, listen).Address);
        CheckLoopback("peer", peer.Ip!);
    }

    private void CheckLoopback(string name, IPAddress address)
    {
        if (!Addresses.IsLoopback(address.ToString()))
        {
            // A container gets its address from the image, and its other options as variables.
            var variable = SourceOf(name).StartsWith("RAFT_", StringComparison.Ordinal) ? " (RAFT_INSECURE=true)" : "";
            AddError(name, $"{address} {NotLoopback(IsSpecified("tls-optional"))}{variable}");
        }
    }

    internal static string NotLoopback(bool isTlsOptional) =>
        "is not loopback: anyone who reaches it could read and write everything, so it requires --tls-cert and "
        + $"--admin-token-file, {(isTlsOptional ? "without --tls-optional, " : "")}or --insecure";

    /// <summary>Reads a comma-separated list of host names, in which <c>*</c> means any host.</summary>
    private ImmutableArray<string> ReadHosts(string name)
    {
        if (_specified[name] is not { } specified)
        {
            return [];
        }

        var hosts = specified.Text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        foreach (var host in hosts)
        {
            if (host != "*" && !UrlText.IsHost(host))
            {
                AddError(
                    name,
                    $"'{host}' is not a host name: write it without scheme, port or path, as in raft.example.com"
                );
            }
        }

        return [.. hosts];
    }
}
