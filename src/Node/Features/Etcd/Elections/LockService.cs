using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Rows;
using RaftCluster.Node.Features.Etcd.Wire;

namespace RaftCluster.Node.Features.Etcd.Elections;

/// <summary>
/// etcd's <c>Lock</c> service, which is compatible with <c>etcdctl lock</c>. Its locks are separate from those of the
/// HTTP API.
/// </summary>
/// <param name="claims">The waiters' rows (claims). The oldest claim to a name holds its lock.</param>
/// <param name="rows">Removes a claim.</param>
internal sealed class LockService(Claims claims, KeyValueService rows)
{
    public async ValueTask<Reply> LockAsync(EtcdCall call, LockRequest request)
    {
        var (claim, rejection) = await claims.AcquireAsync(
            call,
            request.Name,
            request.Lease,
            value: Google.Protobuf.ByteString.Empty
        );
        return claim is null ? rejection! : Reply.Of(new LockResponse { Header = claim.Header, Key = claim.Key });
    }

    public async ValueTask<Reply> UnlockAsync(EtcdCall call, UnlockRequest request)
    {
        // Releasing a real claim is exempt from the caller's rate limit. The request may name any key, though, and
        // deleting another one is limited like an ordinary write.
        if (Claims.AdmitRelease(call, request.Key) is { } limited)
        {
            return limited;
        }

        // A follower forwards this to the leader as the plain delete that it is.
        var delete = new DeleteRangeRequest { Key = request.Key };
        var reply = await rows.DeleteRangeAsync(call.ForwardAs(KeyValueService.Delete, delete), delete);
        return reply.Message is DeleteRangeResponse done
            ? Reply.Of(new UnlockResponse { Header = done.Header })
            : reply;
    }
}
