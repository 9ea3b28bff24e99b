using RaftCluster.Node.Budgets;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consistency;
using RaftCluster.Node.Routing;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The circumstances of one request. A protocol derives its own call from this, so a request costs one object.</summary>
internal abstract class RequestContext
{
    /// <summary>The node that answers.</summary>
    public abstract NodeServices Node { get; }

    /// <summary>What the caller asks of the cluster.</summary>
    public abstract CallerOptions Options { get; }

    /// <summary>Cancelled when the caller is gone.</summary>
    public abstract CancellationToken Aborted { get; }

    /// <summary>Who asks; null when nobody needs a token, or not for this.</summary>
    public Caller? Caller { get; set; }

    /// <summary>Whose share of a budget its reservations count against; null where nobody needs a token.</summary>
    public string? BudgetOwner => Caller?.Name ?? (Node.Authenticator is null ? null : MemoryBudget.Anonymous);

    /// <summary>A lease that the caller was found to be allowed; 0 for none. Finding that out may read all of the lease's rows.</summary>
    public long AllowedLease { get; set; }

    /// <summary>The <see cref="TransactionWork"/> of its write in bytes to commit, if that was measured.</summary>
    public long Work { get; set; }

    /// <summary>Whether its token would let it in now. A request that has waited asks before it is given anything.</summary>
    public virtual bool IsStillAdmitted => true;

    /// <summary>Whether it was sent on and no answer came: what it asked for may have been done.</summary>
    public bool MayBeDone { get; set; }

    /// <summary>
    /// What a write is refused with, unless an outcome is kept under its idempotency key; null for nothing.
    /// </summary>
    public Problem? RefusalUnlessKnown { get; set; }

    /// <summary>Whether the answer is that of an earlier request with the same idempotency key.</summary>
    public bool IsReplayed { get; set; }

    /// <summary>Whether an earlier try of this very request left the outcome under its idempotency key. To the caller that is no replay.</summary>
    public bool HasOwnOutcome { get; set; }

    /// <summary>Whether what the answer shows was confirmed as the newest: its staleness is then nothing.</summary>
    public bool IsFresh { get; set; }

    /// <summary>Whether this node must have applied the write before it hands the leader's answer on.</summary>
    public bool AwaitsOwnWrite { get; set; }

    /// <summary>The node whose answer was handed on; null for none.</summary>
    public string? ForwardedTo { get; set; }

    /// <summary>
    /// Whether the request may be sent on again although nobody knows what became of it: done twice, it comes to the same. It
    /// ends when its client leaves.
    /// </summary>
    public bool IsRepeatable { get; set; }

    /// <summary>Whether all that it wants changed has idempotency keys: sent again, nothing is done twice.</summary>
    public bool HasKeys { get; set; }

    /// <summary>Whether something may come of it that its client must know of.</summary>
    public abstract bool MayChange { get; }

    /// <summary>How long the request may wait from now on.</summary>
    protected virtual TimeSpan Wait => Options.Wait;

    /// <summary>
    /// Gives the caller a result. Results come here instead of being returned, because awaiting one would cost each request another
    /// state machine. A result's resources are good until this has ended.
    /// </summary>
    public abstract ValueTask AnswerAsync(Result result);

    /// <summary>Begins a read that may take long, in its caller's lane.</summary>
    public Pace BeginRead(bool checksWrite = false) => new(Node.LongReads, new ReadLane(Caller?.Name, checksWrite));

    /// <summary>Gives the caller a refusal.</summary>
    public virtual ValueTask RefuseAsync(Problem problem) => AnswerAsync(new Result.Refused(problem));

    /// <summary>Sends the request to another node as it came, and hands that node's answer to the caller.</summary>
    public abstract ValueTask<Forwarded> ForwardAsync(Member to, ReadOnlyMemory<byte> body, Deadline deadline);

    /// <summary>Tells this request from another one with the same idempotency key.</summary>
    public abstract Hash128 HashOf(ReadOnlySpan<byte> body);

    /// <summary>Starts the time that the caller allows.</summary>
    public Deadline StartDeadline() => Deadline.Start(Wait, Node.Time);

    /// <summary>The moment that a write through the log is bound to.</summary>
    public Moment TakeMoment() => new(Node.Consensus.Clock.GetUtcNow()) { StateVersion = Node.Consensus.StateVersion };
}
