using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Api;

/// <summary>
/// Throttles large or slow writes before they enter the queues of consensus, which are first in, first out. Without it,
/// a small write could wait behind any number of large ones.
/// </summary>
/// <remarks>
/// A write's cost is its bytes plus the estimated work of applying it. Cheap writes bypass the throttle. The others may
/// be in progress with a total cost of 2 MiB, or one at a time if they cost more. Those that must wait do so in lanes,
/// which get equal shares. Each token has its own lanes, so one client can't crowd out the others.
/// </remarks>
internal sealed class WriteThrottle
{
    /// <summary>The cost up to which a write bypasses the throttle.</summary>
    public const int Small = 4 << 10;

    /// <summary>Enough for one full entry in flight, and the next one ready.</summary>
    private const int Capacity = 2 << 20;

    /// <summary>
    /// A token's writes above this cost have their own lane, so that its smaller ones can overtake them.
    /// </summary>
    private const int Large = 128 << 10;

    /// <summary>How long a write that may be waiting for a node that is down keeps its share of the capacity.</summary>
    private static readonly TimeSpan _maximumWaitForVoters = TimeSpan.FromMilliseconds(500);

    private readonly FairQueue<(string? Token, bool IsLarge, bool WaitsForAll)> _queue = new(Capacity);

    /// <summary>Whether any write may wait for a replica that is down, as those without a leader do.</summary>
    public bool MayWaitForReplicas { get; init; }

    public int Waiting => _queue.Waiting;

    /// <summary>Whether a request's write of the given size must pass the throttle.</summary>
    public static bool IsNeeded(RequestContext request, long bytes) => CostOf(request, bytes) > Small;

    /// <summary>Proposes a transaction on this node, throttled if necessary.</summary>
    public ValueTask<Proposal> ProposeAsync(
        RequestContext request,
        ReadOnlyMemory<byte> transaction,
        Deadline deadline,
        ProposalOrigin? origin = null
    ) =>
        IsNeeded(request, transaction.Length)
            ? ProposeThrottledAsync(request, transaction, deadline, origin)
            : request.Node.Consensus.ProposeAsync(
                transaction,
                request.Options.Durability,
                deadline.Token,
                origin: origin
            );

    /// <summary>Forwards transactions to the leader, throttled if necessary.</summary>
    public ValueTask<Proposal[]?> ProposeToAsync(
        RequestContext request,
        Member leader,
        IReadOnlyList<ReadOnlyMemory<byte>> transactions,
        Deadline deadline
    )
    {
        var bytes = 0L;
        for (var at = 0; at < transactions.Count; at++)
        {
            bytes += transactions[at].Length;
        }

        return IsNeeded(request, bytes)
            ? ProposeToThrottledAsync(request, leader, transactions, bytes, deadline)
            : request.Node.Consensus.ProposeToAsync(
                leader,
                transactions,
                deadline.RemainingForLeader,
                request.AuthorizedAt.Index,
                deadline.Token,
                request.OutgoingOrigin
            );
    }

    /// <summary>Waits until the throttle admits a write, and then proposes it.</summary>
    /// <param name="bytes">How long its transactions are.</param>
    /// <param name="propose">Proposes them. It must not enter the throttle again.</param>
    /// <param name="timedOut">Creates the result for a write that is not admitted in time.</param>
    /// <param name="waitsForAll">
    /// Whether it may need more than a majority. Such writes have a lane of their own, since they are slow while a
    /// replica is down.
    /// </param>
    public async ValueTask<T> RunAsync<T>(
        RequestContext request,
        long bytes,
        Func<Task<T>> propose,
        Func<T> timedOut,
        Deadline deadline,
        bool waitsForAll = false
    )
    {
        var cost = CostOf(request, bytes);
        waitsForAll |= request.Options.Durability == Durability.All;
        if (!await EnterAsync(request, cost, waitsForAll, deadline))
        {
            return timedOut();
        }

        Task<T> proposing;
        try
        {
            proposing = propose();

            // A write that needs more than a majority may wait until its timeout for a node that is down. It must not
            // block others for that long, so it releases its capacity after a while. Its result or exception is awaited
            // below.
            Task holdingPermit =
                MayWaitForReplicas || waitsForAll
                    ? proposing.WaitAsync(_maximumWaitForVoters, request.Node.Time, CancellationToken.None)
                    : proposing;
            await holdingPermit.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        finally
        {
            _queue.Leave(cost);
        }

        return await proposing;
    }

    private static long CostOf(RequestContext request, long bytes) => bytes + request.Cost.Work;

    /// <summary>
    /// Waits for admission for three quarters of the remaining time. The rest is left for the commit, because a
    /// rejection tells the client more than a timeout does.
    /// </summary>
    private async ValueTask<bool> EnterAsync(RequestContext request, long cost, bool waitsForAll, Deadline deadline)
    {
        using var wait = Deadline.Start(deadline.Remaining * 0.75, request.Node);
        return await _queue.EnterAsync((request.Caller?.Name, cost > Large, waitsForAll), cost, wait.Token);
    }

    private ValueTask<Proposal> ProposeThrottledAsync(
        RequestContext request,
        ReadOnlyMemory<byte> transaction,
        Deadline deadline,
        ProposalOrigin? origin
    ) =>
        RunAsync(
            request,
            transaction.Length,
            () =>
                request
                    .Node.Consensus.ProposeAsync(
                        transaction,
                        request.Options.Durability,
                        deadline.Token,
                        origin: origin
                    )
                    .AsTask(),
            timedOut: static () => new Proposal.Overloaded(),
            deadline
        );

    private ValueTask<Proposal[]?> ProposeToThrottledAsync(
        RequestContext request,
        Member leader,
        IReadOnlyList<ReadOnlyMemory<byte>> transactions,
        long bytes,
        Deadline deadline
    ) =>
        RunAsync<Proposal[]?>(
            request,
            bytes,
            () =>
                request
                    .Node.Consensus.ProposeToAsync(
                        leader,
                        transactions,
                        deadline.RemainingForLeader,
                        request.AuthorizedAt.Index,
                        deadline.Token,
                        request.OutgoingOrigin
                    )
                    .AsTask(),
            timedOut: () => [.. transactions.Select(static _ => new Proposal.Overloaded())],
            deadline
        );
}
