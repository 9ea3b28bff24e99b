using System.IO.Hashing;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Features.Etcd.Messages;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>
/// Creates the header of each etcd response, with the cluster's id, this member's id, the revision and the Raft term.
/// </summary>
internal sealed class EtcdHeaders(string node, History history, IClusterStatus consensus)
{
    private readonly ulong _member = IdOf(node);

    /// <summary>
    /// A member's numeric id in etcd's API, which is a hash of its name. It is never 0, which means "no member" there.
    /// </summary>
    public static ulong IdOf(string node) =>
        XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(node)) is var id and > 0 ? id : 1;

    /// <summary>The header of a response.</summary>
    public ResponseHeader At(long revision) =>
        new()
        {
            ClusterId = history.ClusterId,
            MemberId = _member,
            Revision = revision,
            RaftTerm = (ulong)consensus.Leadership.Term,
        };
}
