using System.IO.Hashing;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consistency;
using RaftCluster.Node.Etcd.Messages;

namespace RaftCluster.Node.Etcd;

/// <summary>What every answer says of the cluster and of the node that gives it.</summary>
/// <param name="node">This node's name.</param>
/// <param name="history">The cluster.</param>
/// <param name="consensus">Tells the term.</param>
internal sealed class EtcdHeaders(string node, History history, IClusterStatus consensus)
{
    private readonly ulong _member = IdOf(node);

    /// <summary>The number by which etcd's clients know a member: it follows from the member's name alone.</summary>
    public static ulong IdOf(string node) => XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(node)) is var id and > 0 ? id : 1;

    /// <summary>The header of an answer.</summary>
    /// <param name="revision">The revision of what it shows, or that it made.</param>
    public ResponseHeader At(long revision) => new()
    {
        ClusterId = history.ClusterId,
        MemberId = _member,
        Revision = revision,
        RaftTerm = (ulong)consensus.Leadership.Term,
    };
}
