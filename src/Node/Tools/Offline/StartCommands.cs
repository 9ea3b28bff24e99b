using System.Net;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Prints the commands that start a restored or recovered cluster. Operators paste them into unit files, so they have
/// every option that protects the data, and never bootstrap a cluster. What is not known gets a placeholder, with which
/// the node exits.
/// </summary>
internal static class StartCommands
{
    public static void Print(TextWriter output, string data, NodeIdentity identity)
    {
        var (self, first) = (identity.SelfIn(members: null), identity.LastStart ?? new LastStart());
        if (first.MayHaveHadTokens || (first is { RequiresTls: true, AllowsRemote: false } && LastStart.IsRemote(self)))
        {
            first = first with { AdminTokenFile = LastStart.UnknownPath };
        }

        if (Addresses.CheckListen(self.Url, self.Peer, listen: null) is not null)
        {
            first = first with { Listen = first.Listen ?? LastStart.UnknownPath };
        }

        // The stored address may be from before TLS was turned on or off.
        var scheme =
            first.TlsOptional ? self.Url.Scheme
            : first.RequiresTls ? Uri.UriSchemeHttps
            : Uri.UriSchemeHttp;
        var url = Addresses.Format(new UriBuilder(self.Url) { Scheme = scheme }.Uri);
        output.WriteLine($"start it   {Format(self.Id, data, url, self.Peer.ToString(), join: null, first)}");

        // The folder's own address may be that of the live cluster, whose copy this is. So --join has a placeholder.
        var next = ForAnotherNode(first);
        output.WriteLine($"and more   {Format("ID", "NEW-FOLDER", "URL", "HOST:PORT", "FIRST-URL", next)}");
        output.WriteLine(
            "Replace the words in capitals; FIRST-URL is the first node's new address. Add your other options, "
                + "but no --members."
        );
        output.WriteLine("A test copy must not save backups to the original's place: leave out the backup options.");
    }

    private static LastStart ForAnotherNode(LastStart first)
    {
        var isWildcard =
            IpText.TryParse(first.Listen, out var listen)
            && (listen.Equals(IPAddress.Any) || listen.Equals(IPAddress.IPv6Any));
        return first with
        {
            TlsCert = Forget(first.TlsCert),
            TlsKey = Forget(first.TlsKey),
            Listen = isWildcard ? first.Listen : Forget(first.Listen),
        };

        static string? Forget(string? value) => value is null ? null : LastStart.UnknownPath;
    }

    private static string Format(string node, string data, string http, string peer, string? join, LastStart start)
    {
        string[] words =
        [
            .. Option("node", node),
            .. Option("data", data),
            .. Option("http", http),
            .. Option("peer", peer),
            .. Option("listen", start.Listen, "IP"),
            .. Option("join", join),
            .. Option("first-start", "never"),
            .. Option("profile", start.Production is false ? null : "production"),
            .. Option("tls-cert", start.TlsCert, "CERT-FILE"),
            .. Option("tls-key", start.TlsKey, "KEY-FILE"),
            .. Option("tls-ca", start.TlsCa, "CA-FILE"),
            .. Option("tls-name", start.TlsName),
            .. Switch("tls-optional", start.TlsOptional),
            .. Option("tls-client-ca", start.TlsClientCa, "CLIENT-CA-FILE"),
            .. Switch("tls-client-required", start.TlsClientRequired),
            .. Option("admin-token-file", start.AdminTokenFile, "TOKEN-FILE"),
            // Without a recorded start it is only inferred, and the node may have had tokens too.
            .. Switch("insecure", start is { Insecure: true, Production: not null }),
        ];
        return $"{Product.Command} {string.Join(' ', words)}";

        static string[] Option(string name, string? value, string placeholder = "") =>
            value is null ? [] : [$"--{name}", value is LastStart.UnknownPath ? placeholder : PathText.Quote(value)];

        static string[] Switch(string name, bool isOn) => isOn ? [$"--{name}"] : [];
    }
}
