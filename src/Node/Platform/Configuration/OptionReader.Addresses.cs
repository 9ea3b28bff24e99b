using System.Collections.Immutable;
using System.Net;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Node.Platform.Configuration;

/// <content>The addresses that the node listens on and advertises, and TLS.</content>
public sealed partial class OptionReader
{
    private Uri Url(Member? self, TlsOptions? tls)
    {
        var scheme = tls is { IsOptional: false } ? "https" : "http";
        var fallback = self?.Url ?? new Uri($"{scheme}://{NodeOptions.DefaultHttp}");
        if (_stated["http"] is not { } stated)
        {
            return self is null ? fallback : Checked("members", fallback, tls);
        }

        if (Addresses.ReadUrl(stated.Text, out var url) is { } wrong)
        {
            Fault("http", $"'{stated.Text}' {wrong}");
            return fallback;
        }

        return Checked("http", url, tls);
    }

    private Uri Checked(string name, Uri url, TlsOptions? tls)
    {
        var hasTls = tls is not null;
        if (tls is not { IsOptional: true } && hasTls != (url.Scheme == Uri.UriSchemeHttps))
        {
            Fault(name, tls is not null
                ? $"{Addresses.Show(url)} starts with http: with --tls-cert the API is at https"
                : $"{Addresses.Show(url)} starts with https, which requires --tls-cert");
        }

        return url;
    }

    private TlsOptions? Tls()
    {
        string[] names = ["tls-cert", "tls-key", "tls-ca"];
        if (!Array.Exists(names, Is))
        {
            foreach (var alone in (string[])["tls-name", "tls-optional", "tls-client-ca", "tls-client-required"])
            {
                if (Is(alone))
                {
                    Fault(alone, "requires --tls-cert");
                }
            }

            return null;
        }

        foreach (var missing in names.Where(name => !Is(name)))
        {
            Fault(missing, $"is missing: it is required with --{Array.Find(names, Is)}");
        }

        var name = Is("tls-name") ? Text("tls-name") : null;
        if (name is not null && Uri.CheckHostName(name) != UriHostNameType.Dns)
        {
            Fault("tls-name", $"'{name}' is not a DNS name, such as nodes.raft.example.com");
        }

        var clients = Is("tls-client-ca") ? ExistingFile("tls-client-ca") : null;
var isRequired = Switch("tls-client-required");
        if (clients is null && isRequired)
        {
            Fault("tls-client-required", "requires --tls-client-ca: the CAs that sign clients' certificates");
        }
        else if (clients is not null && !isRequired && !Is("admin-token-file"))
        {
            Fault("tls-client-ca",
                "does not restrict access by itself: it requires --admin-token-file, --tls-client-required, or both");
        }

        return Array.TrueForAll(names, Is)
            ? new TlsOptions(ExistingFile(names[0]), ExistingFile(names[1]), ExistingFile(names[2]), name, Switch("tls-optional"), clients, isRequired)
            : null;
    }

    private PeerAddress Peer(Member? self)
    {
        var fallback = self?.Peer ?? IPEndPoint.Parse(NodeOptions.DefaultPeer);
        if (_stated["peer"] is not { } stated)
        {
            return fallback;
        }

        if (Addresses.ReadPeer(stated.Text, out var peer) is { } wrong)
        {
            Fault("peer", $"'{stated.Text}' {wrong}");
            return fallback;
        }

        return peer;
    }

    private IPAddress? Listen()
    {
        if (_stated["listen"] is not { } stated)
        {
            return null;
        }

        if (!IPAddress.TryParse(stated.Text, out var address))
        {
            Fault("listen", $"'{stated.Text}' is not an IP address");
        }

        return address;
    }

    /// <summary>
    /// Requires loopback addresses unless <paramref name="insecure"/> is set. It checks the listening addresses,
    /// because the advertised ones may belong to an intermediary.
    /// </summary>
    private void CheckListen(Uri http, PeerAddress peer, IPAddress? listen, bool insecure)
    {
        if (Addresses.CheckListen(http, peer, listen) is { } nowhere)
        {
            Fault("listen", $"is missing: {nowhere}");
            return;
        }

        if (insecure)
        {
            return;
        }

        if (listen is not null)
        {
            CheckLoopback("listen", listen);
            return;
        }

        CheckLoopback("http", Addresses.ListenPoint(http.Host, http.Port, listen).Address);
        CheckLoopback("peer", peer.Ip!);
    }

    private void CheckLoopback(string name, IPAddress address)
    {
        if (!IPAddress.IsLoopback(address))
        {
            Fault(name, $"{address} is not loopback: anyone who reaches it could read and write everything, "
                + $"so it requires --tls-cert and --admin-token-file, "
                + $"{(Is("tls-optional") ? "without --tls-optional, " : "")}or --insecure");
        }
    }

    /// <summary>Reads a comma-separated list of host names.</summary>
    private ImmutableArray<string> Hosts(string name)
    {
        if (_stated[name] is not { } stated)
        {
            return [];
        }

        var hosts = stated.Text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        foreach (var host in hosts)
        {
            if (host != "*" && Uri.CheckHostName(host) == UriHostNameType.Unknown)
            {
                Fault(name,
                    $"'{host}' is not a host name: write it without scheme, port or path, as in raft.example.com");
            }
        }

        return [.. hosts];
    }
}
