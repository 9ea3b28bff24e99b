using System.Collections.Immutable;
using System.Globalization;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Platform.Configuration;

/// <content>The node's cluster: the members of a new one, or the one to join.</content>
public sealed partial class OptionReader
{
    /// <summary>
    /// Reads the URL through which a new node joins. An initial member first checks there whether the cluster already
    /// exists.
    /// </summary>
    private Uri? ReadJoin()
    {
        if (_specified["join"] is not { } specified)
        {
            return null;
        }

        if (Addresses.ReadBase(specified.Text, out var url) is { } error)
        {
            AddError("join", $"'{specified.Text}' {error}");
            return null;
        }

        return url;
    }

    private ImmutableArray<Member> ReadMembers() =>
        _specified["members"] is { } specified
            ? MemberList.Read(specified.Text, what => AddError("members", what))
            : [];

    private void CheckSelf(string node, Uri http, PeerAddress peer, Member? self)
    {
        if (self is null)
        {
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
