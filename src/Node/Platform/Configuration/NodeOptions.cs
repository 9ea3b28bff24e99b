using System.Collections.Immutable;
using System.IO.Hashing;
using System.Net;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>How the log is written to standard error.</summary>
public enum LogFormat : byte
{
    /// <summary>One line a message, for people.</summary>
    Line = 0,

    /// <summary>One JSON object a line, for machines.</summary>
    Json = 1,
}

/// <summary>Which options were specified, of those that are otherwise taken from the data folder.</summary>
public sealed record SpecifiedOptions(bool Cluster, bool ClusterId, bool Http, bool Peer)
{
    public static SpecifiedOptions All { get; } = new(Cluster: true, ClusterId: true, Http: true, Peer: true);
}

/// <summary>
/// A node's validated configuration. Immutable. This file has what is derived from the options, and
/// the other parts declare them. A property is null if its option was not specified and has no fixed default.
/// </summary>
/// <remarks>
/// An attribute's first argument is the option's name, and its last one the help text. Between them, times, sizes and
/// numbers have their minimum and maximum. Choices and custom options have the placeholder for their value, and choices
/// then their words, as <c>word=Value</c> where the two differ. <c>Default</c> is only a text for the help.
/// <c>Unlimited</c> is the word that sets the property to null. <c>Requires</c> lists options of which one must be
/// specified too. Several attributes on one property are parsed together into one object.
/// </remarks>
public sealed partial record NodeOptions
{
    internal const string DefaultHttp = "127.0.0.1:8001";
    internal const string DefaultPeer = "127.0.0.1:7001";

    private const string BackupTargets = "backup-folder backup-url";
    private const string Bucket = "backup-url";
    private const string MaxInt32Milliseconds = "2147483647ms";

    public IPEndPoint HttpEndPoint => Addresses.ListenEndPoint(Http.Host, Http.Port, Listen);

    public IPEndPoint PeerEndPoint => Addresses.ListenEndPoint(Peer.Host, Peer.Port, Listen);

    /// <summary>The ids of the members that were specified, in order; null if none were.</summary>
    public ImmutableArray<string>? SpecifiedMembers { get; init; }

    /// <summary>The members and their addresses as specified at this start; empty if none were.</summary>
    public ImmutableArray<Member> SpecifiedAddresses { get; init; } = [];

    /// <summary>The entries of <c>--members</c> that have changed since the node's last start with a leader.</summary>
    internal ImmutableArray<Member> EditedMembers { get; init; } = [];

    /// <summary>Which options were specified. The others are taken from the data folder, if it has them.</summary>
    public SpecifiedOptions Specified { get; init; } = SpecifiedOptions.All;

    /// <summary>The file outside the data directory that exists once the cluster does; null if none is kept.</summary>
    internal string? Mark { get; init; }

    /// <summary>The loaded certificates and tokens, once the node has read those files.</summary>
    internal NodeSecurity Security { get; init; } = NodeSecurity.None;

    /// <summary>What the node requires of its clients, once it has its <see cref="Security"/>.</summary>
    internal ClientAuthentication Authentication =>
        Security.Admins is not null ? ClientAuthentication.Token
        : Tls is { IsClientRequired: true } ? ClientAuthentication.Certificate
        : ClientAuthentication.None;

    /// <summary>
    /// Carries the requests to other nodes and sites in a simulation, where the node opens no port; otherwise null.
    /// </summary>
    internal HttpMessageHandler? Network { get; init; }

    /// <summary>The default of <see cref="MaxValue"/>, the maximum bytes of a value: 1 MiB.</summary>
    public const int DefaultMaxValue = 1 << 20;

    /// <summary>The default of <see cref="EtcdMaxRequest"/>: 1.5 MiB, as in etcd.</summary>
    public const int DefaultEtcdMaxRequest = 3 << 19;

    /// <summary>The newest version of etcd whose behaviour a node has.</summary>
    public static Version DefaultEtcdVersion { get; } = new(3, 5, 24);

    /// <summary>
    /// How many bytes of snapshots are sent before <see cref="SnapshotRate"/> applies, at first and again after an idle
    /// period.
    /// </summary>
    public int SnapshotBurst { get; init; } = 64 << 20;

    /// <summary>The default of <see cref="AuditSize"/>, the bytes at which the audit log is rotated.</summary>
    public const long DefaultAuditSize = 16 << 20;

    /// <summary>Warnings about options that look wrong but were accepted.</summary>
    public ImmutableArray<string> Warnings { get; init; } = [];

    /// <summary>The names and values of the options that were specified, without defaults.</summary>
    public ImmutableArray<(string Name, string Value)> SpecifiedValues { get; init; } = [];

    /// <summary>How stale this node may be and still count as ready; null for no limit.</summary>
    public TimeSpan? MaxStaleness => Replica ? TimeSpan.FromSeconds(5) : null;

    public Member Self => new(Node, Http, Peer);

    /// <summary>
    /// The default id of a cluster: a hash of its name and its initial members, so it is the same on all of them. The
    /// URL scheme is ignored, so that switching to TLS does not change the id.
    /// </summary>
    public static ulong HashOf(string cluster, IEnumerable<Member> members)
    {
        var text = new StringBuilder(cluster);
        foreach (var member in members.OrderBy(member => member.Id, StringComparer.Ordinal))
        {
            text.Append('\n')
                .Append(
                    Addresses.Format(
                        member with
                        {
                            Url = new UriBuilder(member.Url) { Scheme = Uri.UriSchemeHttp }.Uri,
                        }
                    )
                );
        }

        return XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(text.ToString()));
    }
}
