using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Routing;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Etcd;

/// <summary>One request of an etcd client, whatever it came by.</summary>
/// <param name="http">The request as the server has it.</param>
/// <param name="deadline">How long it may take.</param>
/// <param name="aborted">Cancelled when the client is gone.</param>
internal sealed class EtcdCall(Http.Call http, Deadline deadline, CancellationToken aborted) : RequestContext
{
    private static readonly CallerOptions _direct = new();
    private static readonly CallerOptions _forwarded = new() { IsForwarded = true };

    private ResponseMeter? _budget;

    /// <summary>The request as the server has it.</summary>
    public Http.Call Http => http;

    /// <inheritdoc/>
    public override NodeServices Node => http.Api;

    /// <inheritdoc/>
    public override CallerOptions Options => IsForwarded ? _forwarded : _direct;

    /// <inheritdoc/>
    public override CancellationToken Aborted => aborted;

    /// <inheritdoc/>
    public override bool MayChange => Method?.IsRepeatable == false;

    /// <summary>How long it may take.</summary>
    public Deadline Deadline => deadline;

    /// <summary>By what the client says who it is, for a leader that is asked, and for later.</summary>
    public Credentials Shown { get; init; }

    /// <summary>Whether another node asks on its client's behalf: then it is not sent on again.</summary>
    public bool IsForwarded { get; init; }

    /// <summary>Whether a stream is to end when this node has no leader.</summary>
    public bool NeedsLeader { get; init; }

    /// <summary>Whether it is a step of the client's call, so that the client does not get its answer.</summary>
    public bool IsStep { get; private init; }

    /// <summary>The method by which the leader gets it, if the leader must.</summary>
    public LeaderMethod? Method { get; private set; }

    /// <summary>The message that the leader gets.</summary>
    public IMessage? Request { get; private set; }

    /// <summary>The result that <c>Api</c> gave last.</summary>
    public Result? Result { get; private set; }

    /// <summary>How the leader ended it, with the leader's answer.</summary>
    public EtcdStatus? Relayed { get; private set; }

    /// <summary>Counts the memory of its answer, until that is sent.</summary>
    public ResponseMeter Budget => _budget ??= BudgetOfAnswer();

    /// <summary>Whether its budget holds memory for its answer.</summary>
    public bool HasTakenRoom => _budget?.HasRoom == true;

    /// <inheritdoc/>
    protected override TimeSpan Wait => deadline.Left;

    /// <summary>Notes what the leader gets, if the leader must see the request.</summary>
    public EtcdCall Asking(LeaderMethod method, IMessage request)
    {
        (Method, Request) = (method, request);
        return this;
    }

    /// <summary>Does a request on the client's behalf, with a time limit and a budget of its own.</summary>
    /// <param name="act">Does it.</param>
    /// <param name="outlivesClient">Whether it is done also for a client that is gone.</param>
    public async ValueTask<Reply> StepAsync(Func<EtcdCall, ValueTask<Reply>> act, bool outlivesClient = false)
    {
        using var own = Deadline.Start(EtcdLimits.LongestWait, Node.Time);
        var step = new EtcdCall(http, own, outlivesClient ? CancellationToken.None : aborted)
        {
            Caller = Caller,
            Shown = Shown,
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

    /// <summary>Makes a budget that its user releases.</summary>
    public ResponseMeter NewBudget() =>
        new(http.Api.Budgets.Responses.Open(BudgetOwner), isJson: !GrpcStream.Is(http.Request));

    /// <summary>Finds what its caller may do by now; false when the token was revoked.</summary>
    public bool TryRenew(out Caller? caller)
    {
        caller = Caller is null ? null : Node.Authenticator!.Find(Shown);
        return Caller is null || caller is not null;
    }

    /// <summary>Why the caller may not read these keys; null when it may.</summary>
    public EtcdStatus? RefuseRead(KeyRange keys) =>
        EtcdRefusals.OfAny(RequestAccess.OfRead(this, TableNames.KeyValue, keys));

    /// <summary>Why the caller may not make a request that names no keys; null when it may.</summary>
    public EtcdStatus? Refuse(Right right) => EtcdRefusals.OfAny(RequestAccess.OfRole(this, right));

    /// <inheritdoc/>
    public override ValueTask AnswerAsync(Result result)
    {
        Result = result;
        return default;
    }

    /// <inheritdoc/>
    public override async ValueTask<Forwarded> ForwardAsync(Member to, ReadOnlyMemory<byte> body, Deadline deadline)
    {
        (var end, Relayed) = await LeaderCalls.SendAsync(this, to, deadline);
        return end;
    }

    /// <inheritdoc/>
    public override Hash128 HashOf(ReadOnlySpan<byte> body) =>
        throw new InvariantException("etcd's requests have no idempotency keys");

    private ResponseMeter BudgetOfAnswer()
    {
        var budget = NewBudget();
        if (!IsStep)
        {
            http.Response.OnCompleted(
                static held =>
                {
                    ((ResponseMeter)held).Release();
                    return Task.CompletedTask;
                },
                budget);
        }

        return budget;
    }
}
