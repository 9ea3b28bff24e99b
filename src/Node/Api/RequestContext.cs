using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The state of one request, as the protocol-independent handlers see it: the caller, the options, and how to respond
/// or forward. Each protocol derives its call type from this class, so a request costs one object.
/// </summary>
internal abstract partial class RequestContext : IRowMeter
{
    private long _accessCheckedAt;
    private CancellationToken _lastDeadline;
    private WriteCost _cost;

    public abstract NodeServices Node { get; }

    public abstract CallerOptions Options { get; }

    /// <summary>Cancelled when the caller is gone.</summary>
    public abstract CancellationToken Aborted { get; }

    public bool HasTimedOut => _lastDeadline.IsCancellationRequested;

    /// <summary>The authenticated caller; null when the request needs no token.</summary>
    public Caller? Caller { get; set; }

    /// <summary>How far this node had applied the log before it authenticated the caller.</summary>
    public AccessMark AuthorizedAt
    {
        get => Caller is null or { Name: Authenticator.FileTokenName } ? AccessMark.Final : field;
        set;
    }

    /// <summary>
    /// The name under which the request reserves memory, because each caller may use only a share of a budget; null
    /// when no tokens are required.
    /// </summary>
    public string? BudgetOwner => Caller?.Name ?? (Node.Authenticator is null ? null : MemoryBudget.Anonymous);

    /// <summary>
    /// The account that the request is charged to; null without a token, or if another node has charged it.
    /// </summary>
    public virtual CallerAccount? Account => null;

    /// <summary>The caller with its present rights and limits; null if its token is no longer valid.</summary>
    public virtual Caller? CurrentCaller => Caller;

    /// <summary>
    /// A lease that the caller was already found to have access to; 0 for none. It is cached because the check may read
    /// all of the lease's rows.
    /// </summary>
    public long AllowedLease { get; set; }

    public ref WriteCost Cost => ref _cost;

    /// <summary>
    /// Whether a stream, such as a feed, must check its token again before it reads more events. That depends only on
    /// the time since the last check, so it does not matter where the stream has waited.
    /// </summary>
    public bool IsAccessCheckDue =>
        Caller is not null && Node.Time.GetElapsedTime(_accessCheckedAt) >= CallerAccount.RefreshInterval;

    /// <summary>
    /// Whether its token is still valid for it. A request that has waited checks this before it returns anything.
    /// </summary>
    public virtual bool IsStillAuthorized => true;

    /// <summary>Whether the response's data was confirmed to be the newest, so that its staleness is zero.</summary>
    public bool IsFresh { get; set; }

    /// <summary>
    /// The value of the header <c>Raft-Covers</c>, which warns that the response may lack some writes; null for no
    /// warning. See <see cref="Coverage"/>.
    /// </summary>
    public string? Covers { get; set; }

    /// <summary>Whether this node must have applied the write before it relays the leader's response.</summary>
    public bool AwaitsLocalApply { get; set; }

    /// <summary>Whether the request may change something, so that its client must learn the outcome.</summary>
    public abstract bool MayChange { get; }

    /// <summary>How long the request may wait from now on.</summary>
    protected virtual TimeSpan Wait => Options.Wait;

    /// <summary>
    /// Sends a result to the caller. Results are passed here instead of being returned, because awaiting one would cost
    /// each request another state machine. A result's resources stay valid until the returned task completes.
    /// </summary>
    public abstract ValueTask RespondAsync(Result result);

    /// <summary>
    /// Starts a read that may take long. Such reads are queued by caller, so that callers share the threads fairly. A
    /// read that checks a write has its own queue, so that it does not wait for the caller's other reads.
    /// </summary>
    public Pace BeginRead(bool checksWrite = false) => new(Node.LongReads, new ReadLane(Caller?.Name, checksWrite));

    /// <summary>
    /// Slows a long request whose caller has exceeded a rate limit, so that its balance is negative. It waits for a
    /// second at most, so that a feed can check its token and send notices between the pauses. The request must hold no
    /// view of the rows.
    /// </summary>
    /// <returns>Whether it has waited, and should ask again before it goes on.</returns>
    public ValueTask<bool> PauseAsync(Limit rate)
    {
        if (Account is not { } account)
        {
            return new(false);
        }

        // An administrator may change the limits while the request runs, so they are looked up once a second.
        if (account.TryBeginRefresh() && CurrentCaller is { } caller)
        {
            account.Apply(caller.Limits);
        }

        // The debt is the time until the balance is zero again. A node that stops lets its requests finish at full
        // speed.
        var debt = account.DebtOf(rate);
        return debt > TimeSpan.Zero && !Node.Health.Ending.IsCancellationRequested ? DelayAsync(debt) : new(false);
    }

    /// <summary>Pauses until the caller's balance of a rate is no longer negative.</summary>
    /// <returns>Whether it has waited.</returns>
    public async ValueTask<bool> WaitForBalanceAsync(Limit rate)
    {
        var hasWaited = false;
        while (await PauseAsync(rate))
        {
            hasWaited = true;
        }

        return hasWaited;
    }

    /// <summary>
    /// Takes a view of this node's rows, and charges the caller for all that is read from it. Requests take their views
    /// only here, so that no handler has to charge.
    /// </summary>
    public IRowReader ReadRows()
    {
        var rows = Node.Store.Read();
        rows.ChargeTo(this);
        return rows;
    }

    /// <summary>Like <see cref="ReadRows"/>, for a response: it leaves out the rows that have expired.</summary>
    public IRowReader ReadLiveRows() => Node.Leases.Overdue.HideIn(ReadRows());

    /// <summary>
    /// Charges the caller's rate limits for bytes of rows that were read, and for those that are stored again although
    /// the request did not send them. Each protocol that has accounts overrides this.
    /// </summary>
    public virtual void ChargeRows(long read, long rewritten) { }

    public virtual void CountScanned(long rows) { }

    /// <summary>Records that a stream checks its token now. See <see cref="IsAccessCheckDue"/>.</summary>
    public void RecordAccessCheck() => _accessCheckedAt = Node.Time.GetTimestamp();

    public virtual ValueTask RejectAsync(Problem problem) => RespondAsync(new Result.Rejected(problem));

    /// <summary>
    /// Forwards the request unchanged to another node, and relays that node's response to the caller.
    /// </summary>
    public abstract ValueTask<Forwarded> ForwardAsync(Member to, ReadOnlyMemory<byte> body, Deadline deadline);

    /// <summary>
    /// Computes a hash that distinguishes this request from another one with the same idempotency key.
    /// </summary>
    public abstract Hash128 HashOf(ReadOnlySpan<byte> body);

    /// <summary>A hash of the parts that <see cref="HashOf"/> leaves out; null if it has none.</summary>
    public virtual Hash128? Variant => null;

    /// <summary>What the client reports about earlier attempts (<c>Idempotency-Repeat</c>); null for nothing.</summary>
    public virtual string? Repeat => null;

    /// <summary>Whether another site has forwarded it, with a token that may speak for that site's callers.</summary>
    public bool IsFromSite => Options.From is not null && Caller is null or { Right: Right.Admin } or { IsSite: true };

    public Deadline StartDeadline()
    {
        var deadline = Deadline.Start(Wait, Node);
        _lastDeadline = deadline.Token;
        return deadline;
    }

    /// <summary>Captures the time that a write through the log is built with.</summary>
    public DefaultsContext CaptureMoment() => new(Node.Consensus.Clock.GetUtcNow());

    private async ValueTask<bool> DelayAsync(TimeSpan debt)
    {
        // Round up, because a delay of less than a millisecond ends at once, and the caller would spin.
        var milliseconds = Math.Min(
            Math.Ceiling(debt.TotalMilliseconds),
            CallerAccount.RefreshInterval.TotalMilliseconds
        );
        await Task.Delay(TimeSpan.FromMilliseconds(milliseconds), Node.Time, Aborted);
        return true;
    }
}
