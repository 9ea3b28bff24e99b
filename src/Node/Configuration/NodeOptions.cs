using System.Collections.Immutable;
using System.IO.Hashing;
using System.Net;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Security;

namespace RaftCluster.Node.Configuration;

/// <summary>How the log is written to standard error.</summary>
public enum LogFormat : byte
{
    /// <summary>One line a message, for people.</summary>
    Line = 0,

    /// <summary>One JSON object a line, for machines.</summary>
    Json = 1,
}

/// <summary>Which of the options that a data folder may know better were stated.</summary>
public sealed record StatedOptions(bool Cluster, bool ClusterId, bool Http, bool Peer)
{
    /// <summary>All of them.</summary>
    public static StatedOptions All { get; } = new(true, true, true, true);
}

/// <summary>
/// A node's validated configuration. Immutable. This file has what is derived from the options, and
/// NodeOptions.Table.cs has the options.
/// </summary>
public sealed partial record NodeOptions
{
    /// <summary>Where the HTTP API listens.</summary>
    public IPEndPoint HttpEndPoint => Addresses.ListenPoint(Http.Host, Http.Port, Listen);

    /// <summary>Where the port for the other nodes is.</summary>
    public IPEndPoint PeerEndPoint => Addresses.ListenPoint(Peer.Host, Peer.Port, Listen);

    /// <summary>The names of the members that were stated, in order; null when none were.</summary>
    public ImmutableArray<string>? StatedMembers { get; init; }

    /// <summary>Who and where the members are as the node was told at this start; empty when it was not.</summary>
    public ImmutableArray<Member> StatedAddresses { get; init; } = [];

    /// <summary>Which of the options were stated: what was not is taken from the data folder, where that has it.</summary>
    public StatedOptions Stated { get; init; } = StatedOptions.All;

    /// <summary>What those files hold, once the node has read them.</summary>
    internal NodeSecurity Security { get; init; } = NodeSecurity.None;

    /// <summary>Carries the requests to other nodes and sites in a simulation, where the node opens no port.</summary>
    internal HttpMessageHandler? Network { get; init; }

    /// <summary>The default of <see cref="MaxValue"/>.</summary>
    public const int UsualMaxValue = 1 << 20;

    /// <summary>The default of <see cref="EtcdMaxRequest"/>, as in etcd.</summary>
    public const int UsualEtcdMaxRequest = 3 << 19;

    /// <summary>The newest version of etcd whose behaviour a node has.</summary>
    public static Version UsualEtcdVersion { get; } = new(3, 5, 24);

    /// <summary>How many bytes of snapshots are sent before that rate holds, and again after a rest.</summary>
    public int SnapshotAtOnce { get; init; } = 64 << 20;

    /// <summary>The <see cref="AuditSize"/> when none is stated.</summary>
    public const long DefaultAuditSize = 16 << 20;

    /// <summary>What looks wrong in the options, and is taken all the same.</summary>
    public ImmutableArray<string> Warnings { get; init; } = [];

    /// <summary>What was stated, by the options' names: not what is left to its default.</summary>
    public ImmutableArray<(string Name, string Value)> StatedValues { get; init; } = [];

    /// <summary>This node as a member.</summary>
    public Member Self => new(Node, Http, Peer);

    /// <summary>
    /// The id of a cluster that states none: a hash of its name and its initial members, the same on all of them. Whether they speak
    /// TLS by now makes no other cluster of them.
    /// </summary>
    public static ulong HashOf(string cluster, IEnumerable<Member> members)
    {
        var text = new StringBuilder(cluster);
        foreach (var member in members.OrderBy(member => member.Id, StringComparer.Ordinal))
        {
            text.Append('\n').Append(Addresses.Show(member with { Url = new UriBuilder(member.Url) { Scheme = Uri.UriSchemeHttp }.Uri }));
        }

        return XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(text.ToString()));
    }
}
