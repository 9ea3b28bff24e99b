using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>
/// One request of an etcd client, whether it came by gRPC or by the JSON gateway. Every etcd handler gets one, and
/// passes it to the protocol-neutral <c>Api</c> layer as its <see cref="RequestContext"/>.
/// </summary>
/// <remarks>
/// <c>Api</c> sends no response to an etcd client. Instead, a call goes through three stages:
/// 1. <see cref="ForwardAs"/> records which etcd method and message to send, in case another node leads.
/// 2. The handler calls <c>Api</c>, which leaves its result in <see cref="Result"/>. If <c>Api</c> has forwarded the
/// request, the leader's response is in <see cref="LeaderStatus"/>.
/// 3. The handler builds etcd's response, and charges the rows in it to <see cref="Budget"/>.
/// </remarks>
internal sealed class EtcdCall(Http.Call http, Deadline deadline, CancellationToken aborted) : RequestContext
{
    private static readonly CallerOptions _direct = new();
    private static readonly CallerOptions _forwarded = new() { IsForwarded = true };

    private ResponseMeter? _budget;

    public Http.Call Http => http;

    public override NodeServices Node => http.Api;

    public override CallerOptions Options => IsForwarded ? _forwarded : _direct;

    public override CancellationToken Aborted => aborted;

    /// <summary>
    /// Whether the request may change something, so that its client must learn the outcome. That holds for a method
    /// that can't be retried safely.
    /// </summary>
    public override bool MayChange => Method?.IsRepeatable == false;

    public override CallerAccount? Account => http.Account;

    public override void ChargeRows(long read, long rewritten) => http.ChargeRows(read, rewritten);

    public override void Abort() => http.Abort();

    public override void CountScanned(long rows) => http.CountScanned(rows);

    /// <summary>The caller as the tokens are now; null if its token was revoked, or the node requires none.</summary>
    public override Caller? CurrentCaller => Node.Authenticator?.Find(Credentials);

    public Deadline Deadline => deadline;

    /// <summary>
    /// The client's credentials, kept for forwarding to the leader and for checking them again later.
    /// </summary>
    public Credentials Credentials { get; init; }

    /// <summary>Whether another node forwarded it. Such a request is not forwarded again.</summary>
    public bool IsForwarded { get; init; }

    /// <summary>Whether a stream is to end when this node has no leader.</summary>
    public bool NeedsLeader { get; init; }

    /// <summary>
    /// Whether it is an internal step of the client's call (<see cref="StepAsync"/>), whose response is not sent to the
    /// client.
    /// </summary>
    public bool IsStep { get; private init; }

    /// <summary>The method to call on the leader, if the request must be forwarded.</summary>
    public LeaderMethod? Method { get; private set; }

    /// <summary>The message to send to the leader.</summary>
    public IMessage? Request { get; private set; }

    /// <summary>The last result that <c>Api</c> reported.</summary>
    public Result? Result { get; private set; }

    /// <summary>The leader's status and response, if the request was forwarded.</summary>
    public EtcdStatus? LeaderStatus { get; private set; }

    /// <summary>Counts the memory of its response, until that is sent.</summary>
    public ResponseMeter Budget => _budget ??= CreateResponseBudget();

    /// <summary>
    /// <see cref="Budget"/>, or null if nothing has needed it. When a request lacks memory, the server waits for some
    /// and runs the request again as a new call. It passes that memory on through this property.
    /// </summary>
    public ResponseMeter? UsedBudget
    {
        get => _budget;
        init => _budget = value;
    }

    public bool HasReservedResponse => _budget?.HasReservation == true;

    protected override TimeSpan Wait => deadline.Remaining;

    public EtcdCall ForwardAs(LeaderMethod method, IMessage request)
    {
        Method = method;
        Request = request;
        return this;
    }

    /// <summary>Runs an internal request on the client's behalf, with its own timeout and budget.</summary>
    public async ValueTask<Reply> StepAsync(Func<EtcdCall, ValueTask<Reply>> act, bool outlivesClient = false)
    {
        using var stepDeadline = Deadline.Start(Node.Options.EtcdWait, Node);
        var step = new EtcdCall(http, stepDeadline, outlivesClient ? CancellationToken.None : aborted)
        {
            Caller = Caller,
            AuthorizedAt = AuthorizedAt,
            Credentials = Credentials,
            IsForwarded = IsForwarded,
            IsStep = true,
        };
        try
        {
            return await act(step);
        }
        finally
        {
            step._budget?.Release();
        }
    }

    /// <summary>Creates a budget that the caller must release.</summary>
    public ResponseMeter NewBudget() =>
        new(http.Api.Budgets.Responses.Open(BudgetOwner), isJson: !GrpcStream.Matches(http.Request));

    /// <summary>
    /// Looks up the caller's current rights; false if its token was revoked. A request that needed no token has no
    /// caller, and gives true and null.
    /// </summary>
    public bool TryFindCurrentCaller(out Caller? caller)
    {
        caller = Caller is null ? null : CurrentCaller;
        return Caller is null || caller is not null;
    }

    /// <summary>
    /// Authenticates the caller again, and updates its rights. A client can send its request slowly, so its token may
    /// have been revoked or expired since the call began.
    /// </summary>
    /// <returns>Why it may not go on; null if it may, with its present rights.</returns>
    public EtcdStatus? Readmit()
    {
        if (Caller is null)
        {
            return null;
        }

        // WasAdmitted accepts a token for a few minutes after its expiry. A JWT, which comes from an external issuer,
        // does not get that grace, because most of these calls can return rows.
        var isJwt = Caller.Issuer is not null;
        if (Node.Authenticator!.Find(Credentials with { WasAdmitted = !isJwt }) is not { } caller)
        {
            return EtcdStatus.InvalidToken;
        }

        Caller = caller;
        return null;
    }

    /// <summary>Counts a parsed transaction against its caller's rate limits. Returns the rejection, or null.</summary>
    /// <inheritdoc cref="CallerAccount.AdmitTransaction"/>
    public EtcdStatus? AdmitTransaction(int operations, long writeBytes, bool reads) =>
        StatusOfLimit(Account?.AdmitTransaction(operations, writeBytes, reads));

    /// <summary>Turns the rejection by a limit into its status, and tells the client when to retry.</summary>
    /// <returns>Null if there is no rejection.</returns>
    public EtcdStatus? StatusOfLimit(Problem? rejection) =>
        rejection is null ? null : EtcdRejections.OfLimit(http, rejection);

    /// <summary>Why the caller may not read these keys; null when it may.</summary>
    public EtcdStatus? CheckRead(KeyRange keys) =>
        EtcdRejections.OfAny(RequestAccess.CheckRead(this, TableNames.KeyValue, keys));

    /// <summary>Why the caller may not make a request that names no keys; null when it may.</summary>
    public EtcdStatus? CheckRight(Right right) => EtcdRejections.OfAny(RequestAccess.CheckRight(this, right));

    /// <summary>
    /// Only stores the result. The etcd method that made the request then builds its own response from it.
    /// </summary>
    public override ValueTask RespondAsync(Result result)
    {
        Result = result;
        return default;
    }

    /// <summary>
    /// Sends <see cref="Request"/> to the leader, instead of the body, and stores the response in
    /// <see cref="LeaderStatus"/>.
    /// </summary>
    public override async ValueTask<Forwarded> ForwardAsync(Member to, ReadOnlyMemory<byte> body, Deadline deadline)
    {
        (var outcome, LeaderStatus) = await LeaderCalls.SendAsync(this, to, deadline);
        return outcome;
    }

    public override Hash128 HashOf(ReadOnlySpan<byte> body) =>
        throw new ExpectationException("etcd's requests have no idempotency keys");

    private ResponseMeter CreateResponseBudget()
    {
        var budget = NewBudget();
        // The memory is released when the response has been sent. A step sends none, so StepAsync releases its budget.
        if (!IsStep)
        {
            http.Response.OnCompleted(
                static state =>
                {
                    ((ResponseMeter)state).Release();
                    return Task.CompletedTask;
                },
                budget
            );
        }

        return budget;
    }
}
