using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>
/// Keeps large or slow writes out of the queues of consensus, where the first comes first, until it is their turn. So a
/// small write has 2 MiB of them before it, or a single request, and each token gets an equal share of the turns.
/// </summary>
internal sealed class WriteTurns
{
    /// <summary>The cost up to which a write needs no turn.</summary>
    public const int Small = 4 << 10;

    /// <summary>One full entry is under way, and the next is ready.</summary>
    private const int Capacity = 2 << 20;

    /// <summary>A token's writes above this cost have a lane of their own, so that its other ones pass them.</summary>
    private const int Large = 128 << 10;

    private static readonly TimeSpan _maximumWaitForVoters = TimeSpan.FromMilliseconds(500);

    private readonly FairQueue<(string? Token, bool IsLarge, bool WaitsForAll)> _queue = new(Capacity);

    /// <summary>Whether any write may wait for a replica that is down, as those without a leader do.</summary>
    public bool MayWaitForReplicas { get; init; }

    /// <summary>How many writes wait for a turn.</summary>
    public int Waiting => _queue.Waiting;

    /// <summary>Whether a request's write of so many bytes needs a turn.</summary>
    public static bool IsNeeded(RequestContext request, long bytes) => CostOf(request, bytes) > Small;

    /// <summary>Proposes a transaction on this node, in its turn.</summary>
    public ValueTask<Proposal> ProposeAsync(
        RequestContext request, ReadOnlyMemory<byte> transaction, Deadline deadline) =>
        IsNeeded(request, transaction.Length)
            ? ProposeInTurnAsync(request, transaction, deadline)
            : request.Node.Consensus.ProposeAsync(transaction, request.Options.Durability, deadline.Token);

    /// <summary>Has another node, which leads, propose transactions in their turn.</summary>
    public ValueTask<Proposal[]?> ProposeToAsync(
        RequestContext request, Member leader, IReadOnlyList<ReadOnlyMemory<byte>> transactions, Deadline deadline)
    {
        var bytes = 0L;
        for (var at = 0; at < transactions.Count; at++)
        {
            bytes += transactions[at].Length;
        }

        return IsNeeded(request, bytes)
            ? ProposeToInTurnAsync(request, leader, transactions, bytes, deadline)
            : request.Node.Consensus.ProposeToAsync(leader, transactions, deadline.LeftForLeader, deadline.Token);
    }

    /// <summary>Proposes something in its turn.</summary>
    /// <param name="request">The request.</param>
    /// <param name="bytes">How long its transactions are.</param>
    /// <param name="propose">Proposes them, and must take no further turn.</param>
    /// <param name="timedOut">Makes the result when the turn does not come in time.</param>
    /// <param name="deadline">How long the request may take.</param>
    /// <param name="waitsForAll">
    /// Whether it may need more than a majority. Such writes have a lane of their own, since they are slow while a
    /// replica is down.
    /// </param>
    public async ValueTask<T> RunAsync<T>(
        RequestContext request, long bytes, Func<Task<T>> propose, Func<T> timedOut, Deadline deadline,
        bool waitsForAll = false)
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

            // A write that waits for a voter which is down is committed long since, and must not hold up others.
            Task inTurn = MayWaitForReplicas || waitsForAll
                ? proposing.WaitAsync(_maximumWaitForVoters, request.Node.Time, CancellationToken.None)
                : proposing;
            await inTurn.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        finally
        {
            _queue.Leave(cost);
        }

        return await proposing;
    }

    private static long CostOf(RequestContext request, long bytes) => bytes + request.Work;

    /// <summary>Keeps a part of the time for the commit: a write that is rejected tells more than one that times out.</summary>
    private async ValueTask<bool> EnterAsync(RequestContext request, long cost, bool waitsForAll, Deadline deadline)
    {
        using var wait = Deadline.Start(deadline.Left * 0.75, request.Node.Time);
        return await _queue.EnterAsync((request.Caller?.Name, cost > Large, waitsForAll), cost, wait.Token);
    }

    private ValueTask<Proposal> ProposeInTurnAsync(
        RequestContext request, ReadOnlyMemory<byte> transaction, Deadline deadline) =>
        RunAsync(
            request,
            transaction.Length,
            () => request.Node.Consensus.ProposeAsync(transaction, request.Options.Durability, deadline.Token)
                .AsTask(),
            static () => new Proposal.Overloaded(),
            deadline);

    private ValueTask<Proposal[]?> ProposeToInTurnAsync(
        RequestContext request,
        Member leader,
        IReadOnlyList<ReadOnlyMemory<byte>> transactions,
        long bytes,
        Deadline deadline) =>
        RunAsync<Proposal[]?>(
            request,
            bytes,
            () => request.Node.Consensus.ProposeToAsync(leader, transactions, deadline.LeftForLeader, deadline.Token)
                .AsTask(),
            () => [.. transactions.Select(static _ => new Proposal.Overloaded())],
            deadline);
}
