using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Access;

namespace RaftCluster.Node.Http;

/// <content>What a request costs its caller, in any protocol.</content>
internal sealed partial class Call
{
    private CallerAccount? _account;
    private RequestKind _kind;
    private bool _isBodyCharged;

    // The cost that the response reports to the node that forwarded the request; null unless that node charges it.
    private (long Compared, long Rewritten)? _reportedCost;

    /// <inheritdoc/>
    public override CallerAccount? Account => _account;

    /// <inheritdoc/>
    protected override Caller? CurrentCaller =>
        api.Authenticator?.Find(HttpCredentials.Of(Request, api.Options.Security));

    /// <summary>Admits the request under its caller's limits, before its body is read.</summary>
    /// <returns>Why it may not pass; null if it may.</returns>
    public Problem? EnterAccount(Caller caller, RequestKind kind)
    {
        // The node that the client reached has charged it. Any client can send the header, so it needs proof.
        if (Request.Headers.ContainsKey(HeaderNames.ForwardedBy) && api.Options.Security.IsFromNode(Request))
        {
            _reportedCost = (0, 0);
            return null;
        }

        _kind = kind;
        return api.Accounts.Enter(caller, kind, out _account);
    }

    /// <summary>Tells the client when a request that a limit rejected may pass.</summary>
    public void SetRetryAfter(Problem problem)
    {
        if (problem.RetryAfterSeconds is { } seconds && !Response.HasStarted)
        {
            Response.Headers.RetryAfter = seconds.ToString(CultureInfo.InvariantCulture);
        }
    }

    /// <summary>Charges the body once, although it may be read several times.</summary>
    public void ChargeBody(long length)
    {
        if (!_isBodyCharged && _kind != RequestKind.Transaction)
        {
            _isBodyCharged = true;
            _account?.Charge(Limit.WriteBytes, length);
        }
    }

    /// <inheritdoc/>
    /// <remarks>A forwarded write's account is at the node that forwarded it, so the response reports this.</remarks>
    public override void ChargeRows(long compared, long rewritten)
    {
        base.ChargeRows(compared, rewritten);
        _reportedCost = _reportedCost is { } sum ? (sum.Compared + compared, sum.Rewritten + rewritten) : null;
    }

    /// <summary>Charges what the leader reports in <see cref="HeaderNames.Cost"/>.</summary>
    public void ChargeReportedCost(string cost)
    {
        if (cost.Split(' ') is [var compared, var rewritten])
        {
            ChargeRows(Numbers.Read(compared, 0, long.MaxValue) ?? 0, Numbers.Read(rewritten, 0, long.MaxValue) ?? 0);
        }
    }

    /// <summary>Admits a transaction, now that it is known whether it reads and writes.</summary>
    /// <returns>Why it may not pass; null if it may.</returns>
    public Problem? AdmitTransaction(TransactionInput input, int length) =>
        _account?.AdmitTransaction(
            Math.Max(input.OperationCount, input.If.Length),
            _isBodyCharged || input.OnlyReads ? 0 : length,
            input.HasReads || !input.If.IsEmpty
        );

    /// <summary>
    /// Ends the request in its caller's account. A read whose response has a known length is charged for that here;
    /// lists and feeds charge their slices as they go.
    /// </summary>
    public void LeaveAccount()
    {
        if (_account is not { } account)
        {
            return;
        }

        var isRead = _kind == RequestKind.Read || (_kind == RequestKind.Transaction && ForwardedTo is not null);
        if (isRead && Route is not null && Response.StatusCode == StatusCodes.Status200OK)
        {
            account.Charge(Limit.ReadBytes, Response.ContentLength ?? 0);
        }

        _account = null;
        account.Leave();
    }

    private void SetCostHeader()
    {
        if (_reportedCost is var (compared, rewritten) && compared + rewritten > 0)
        {
            Response.Headers[HeaderNames.Cost] = string.Create(CultureInfo.InvariantCulture, $"{compared} {rewritten}");
        }
    }
}
