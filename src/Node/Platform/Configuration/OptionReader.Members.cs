using System.Collections.Immutable;
using System.Globalization;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Platform.Configuration;

/// <content>
/// The reader parses a node's options. This part reads <c>--members</c>, <c>--join</c> and <c>--cluster-id</c>: the
/// node's cluster. <c>_specified[name]</c> has an option's text, and is null if it was not given. <c>AddError</c>
/// records an error, and the reading continues with a placeholder, so that all errors are reported together.
/// </content>
public sealed partial class OptionReader
{
    /// <summary>
    /// Reads <c>--join</c>, the URLs through which a new node joins; empty if it is missing. A node that is in
    /// <c>--members</c> may have it too, and then first checks there whether the cluster already exists.
    /// </summary>
    private ImmutableArray<Uri> ReadJoin()
    {
        var urls = new List<Uri>();
        foreach (var text in _specified["join"]?.Text.Split(',', StringSplitOptions.TrimEntries) ?? [])
        {
            if (Addresses.ReadBase(text, out var url) is { } error)
            {
                AddError("join", $"'{text}' {error}");
            }
            else
            {
                urls.Add(url);
            }
        }

        return [.. urls.Distinct()];
    }

    private void CheckReplica()
    {
        if (!IsSpecified("join"))
        {
            AddError("replica", "requires --join");
        }

        string[] ofOtherMembers = ["members", "promote", "priority", "weight"];
        foreach (var name in ofOtherMembers.Where(IsSpecified))
        {
            AddError(name, "can't be combined with --replica, which never votes and stores no partitions");
        }
    }

    private ImmutableArray<Member> ReadMembers() =>
        _specified["members"] is { } specified
            ? MemberList.Read(specified.Text, what => AddError("members", what))
            : [];

    /// <summary>
    /// Checks that <c>--members</c> lists this node with the addresses of <c>--http</c> and <c>--peer</c>.
    /// <paramref name="self"/> is its entry there; null for none.
    /// </summary>
    private void CheckSelf(string node, Uri http, PeerAddress peer, Member? self)
    {
        if (self is null)
        {
            // An empty name means that --node is missing, which is an error of its own.
            if (node.Length > 0)
            {
                AddError("members", $"does not name this node, '{node}'");
            }

            return;
        }

        if (self.Url != http)
        {
            AddError("members", $"has {Addresses.Format(self.Url)} for {node}, but --http is {Addresses.Format(http)}");
        }

        if (!self.Peer.Equals(peer))
        {
            AddError("members", $"has {self.Peer} for {node}, but --peer is {peer}");
        }
    }

    /// <summary>
    /// Reads <c>--cluster-id</c>. By default the id is a hash of the cluster's name and its initial members.
    /// </summary>
    private ulong ReadClusterId(string cluster, ImmutableArray<Member> members)
    {
        if (_specified["cluster-id"] is not { } specified)
        {
            return NodeOptions.HashOf(cluster, members);
        }

        if (
            specified.Text.Length != 16
            || !ulong.TryParse(specified.Text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id)
        )
        {
            AddError("cluster-id", $"'{specified.Text}' is not 16 hexadecimal digits");
            return 0;
        }

        return id;
    }
}
