using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Rows;
using RaftCluster.Node.Etcd.Wire;

namespace RaftCluster.Node.Etcd.Upkeep;

/// <summary>etcd's service <c>Cluster</c>. Members are changed by <c>raftctl</c>, since a new one needs more than an address.</summary>
/// <param name="api">What the node consists of.</param>
/// <param name="headers">Makes the answers' headers.</param>
/// <param name="rows">Tells whether what this node knows is the newest.</param>
internal sealed class ClusterService(Http.Api api, EtcdHeaders headers, KeyValueService rows)
{
    private static readonly EtcdStatus _change = EtcdStatus.Unsupported(
        "raftcluster: members are changed by 'raftctl member add', 'remove' and 'promote'");

    /// <summary>Lists the members.</summary>
    public async ValueTask<Reply> ListAsync(EtcdCall call, MemberListRequest request)
    {
        if (request.Linearizable && await rows.ConfirmAsync(call) is { } late)
        {
            return late;
        }

        var status = api.Consensus.Status;
        var answer = new MemberListResponse { Header = headers.At(0) };
        foreach (var known in status.Members)
        {
            var member = new Messages.Member
            {
                ID = EtcdHeaders.IdOf(known.Member.Id),
                Name = known.Member.Id,
                IsLearner = known.Configured.Role == MemberRole.Learner,
            };
            member.ClientURLs.Add(Addresses.Show(known.Member.Url));
            member.PeerURLs.Add($"http://{known.Member.Peer}");
            answer.Members.Add(member);
        }

        return Reply.Of(answer);
    }

    /// <summary>Refuses a change, and says how it is done.</summary>
    public static ValueTask<Reply> RefuseAsync<T>(EtcdCall call, T request) => new(_change);
}
