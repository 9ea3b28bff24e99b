using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Keeps a write that goes to another site within its user's <c>maxBytes</c>. That site does not know the user. So this
/// site's leader sends the write, and counts it until it has been replicated back.
/// </summary>
internal sealed class HomeQuota(RequestContext request, IEnumerable<RowGrowth> growths)
{
    /// <summary>How long a write counts if the home has not reported its revision. It may never be applied.</summary>
    private static readonly TimeSpan _holdInDoubt = TimeSpan.FromMinutes(1);

    /// <summary>A home that is restored or lost may never reach the write's revision again.</summary>
    private static readonly TimeSpan _maxHold = TimeSpan.FromHours(1);

    /// <summary>Null if the write stays at this site, or no limit applies to its rows.</summary>
    public static HomeQuota? Of(RequestContext request, HomeRoute route, IEnumerable<RowGrowth> growths) =>
        route.RemoteHome is not null && StoredBytes.AppliesTo(request, growths) ? new(request, growths) : null;

    /// <summary>Runs the write on the leader, and responds.</summary>
    /// <param name="parts">How many idempotency keys it needs to be applied at most once.</param>
    /// <param name="mustFit">See <see cref="RemoteWrite.MustFit"/>.</param>
    public ValueTask WriteAsync(
        HomeWrite write,
        HomeChannel channel,
        HomeIdempotencyKeys? keys,
        byte[] body,
        int parts = 1,
        IEnumerable<RowGrowth>? mustFit = null
    )
    {
        var node = request.Node;
        var startedAt = node.Time.GetTimestamp();
        request.AwaitsLocalApply = true;
        return LeaderPath.RunAsync(request, (_, _) => SendAsync(), body, isIdempotent: false);

        async ValueTask<Result?> SendAsync()
        {
            if (!request.MayStartAfter(node.Time.GetElapsedTime(startedAt)))
            {
                return new Result.Declined(Forwarding.TimedOut(request));
            }

            var remote =
                keys?.OutcomeKeys.Count == parts
                    ? new RemoteWrite(keys.Marker, keys.MayBeApplied(node)) { MustFit = mustFit }
                    : new RemoteWrite(new object(), isRetry: false) { MustFit = mustFit };
            try
            {
                if (node.StoredBytes.Check(request, growths, remote) is { } overQuota)
                {
                    return new Result.Declined(overQuota);
                }

                await write.WriteAsync(keys);
                return new Result.AlreadyResponded();
            }
            finally
            {
                remote.IsOver = channel.Effect is var (site, reply) ? EndOf(site, reply, node.Time) : static _ => true;
            }
        }
    }

    private static Func<IRowReader, bool> EndOf(string site, HomeReply reply, TimeProvider time)
    {
        var repliedAt = time.GetTimestamp();
        var (revision, isSettled) = (reply.WrittenRevision, reply is HomeResponse { IsSettled: true });
        return rows =>
        {
            var age = time.GetElapsedTime(repliedAt);
            var isReplicated = SiteRow.Read(rows, site) is not { } link || link.Position >= revision;
            return isReplicated ? isSettled || age > _holdInDoubt : age > _maxHold;
        };
    }
}
