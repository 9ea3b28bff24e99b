using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Http;

/// <content>
/// A call is one HTTP request and its response. This part counts it against its caller's limits on requests, written
/// bytes and read bytes, which the caller's account tracks. <c>EnterAccount</c> admits the request, the <c>Charge</c>
/// methods count its bytes, and <c>LeaveAccount</c> ends it. Only the node that the client has reached keeps count: a
/// node that serves a forwarded request reports the cost back in a header.
/// </content>
internal sealed partial class Call
{
    // Null if the request needs no token, was forwarded by a node, or has ended.
    private CallerAccount? _account;
    private RequestKind _kind;
    private bool _isBodyCharged;

    // Whether another node or site has forwarded the request, and needs its cost in the response.
    private bool _reportsCost;

    // The bytes counted so far: of the rows that the request has read, of the rows that it has changed in part, which
    // are stored again in full, and of its response.
    private long _readBytes;
    private long _rewrittenBytes;
    private long _sentBytes;

    public override CallerAccount? Account => _account;

    /// <summary>
    /// The error if the caller lost its rights while the body arrived (<see cref="Route.Readmit"/>), or the request
    /// timed out. It is kept, because a body may be read several times.
    /// </summary>
    public Problem? RejectionAfterBody { get; set; }

    /// <summary>Whether another node has forwarded it. Any client can send the header, so this needs proof.</summary>
    public bool IsForwardedByNode =>
        Request.Headers.ContainsKey(HeaderNames.ForwardedBy) && api.Options.Security.IsFromNode(Request);

    public override Caller? CurrentCaller => api.Authenticator?.Find(HttpCredentials.Of(Request, api.Options.Security));

    /// <summary>Admits the request under its caller's limits, before its body is read.</summary>
    /// <returns>Why it may not pass; null if it may.</returns>
    public Problem? EnterAccount(Caller caller, RequestKind kind)
    {
        // The node that the client reached has charged it.
        if (IsForwardedByNode)
        {
            _reportsCost = true;
            return null;
        }

        _kind = kind;
        _reportsCost = Request.Headers.ContainsKey(HeaderNames.FromSite);
        // A short request is one that is known to end soon, unlike a feed or a lock wait. A call of etcd's API has no
        // route, and may be a stream. If the caller's open requests are limited, a dead client must not keep one open.
        var isShort = Route is { } route && !route.Verbs[Verb].StaysOpen;
        if (!isShort && caller.Limits.Open is not null)
        {
            DeadPeers.Detect(Request.HttpContext.Features);
        }

        return api.Accounts.Enter(caller, kind, out _account, isShort);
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
        // A transaction's body counts only if it writes, which AdmitTransaction decides after it is parsed.
        if (!_isBodyCharged && _kind != RequestKind.Transaction)
        {
            _isBodyCharged = true;
            _account?.Charge(Limit.WriteBytes, length);
        }
    }

    /// <inheritdoc/>
    /// <remarks>
    /// A request pays for the rows that it reads or for its response, whichever is longer. Both grow in steps, so each
    /// step pays only for what it adds beyond the other total. For example, rows of 100 bytes cost 100, and a response
    /// of 130 bytes then costs 30 more. The account ignores a negative amount.
    /// </remarks>
    public override void ChargeRows(long read, long rewritten)
    {
        var totalRead = Interlocked.Add(ref _readBytes, read);
        var excessOverResponse = totalRead - _sentBytes;
        _account?.Charge(Limit.ReadBytes, Math.Min(read, excessOverResponse));
        if (rewritten > 0)
        {
            _ = Interlocked.Add(ref _rewrittenBytes, rewritten);
            _account?.Charge(Limit.WriteBytes, rewritten);
        }
    }

    /// <summary>Charges bytes of the response, as far as they exceed the rows that were charged.</summary>
    public void ChargeResponse(long length)
    {
        _sentBytes += length;
        var excessOverRows = _sentBytes - _readBytes;
        _account?.Charge(Limit.ReadBytes, Math.Min(length, excessOverRows));
    }

    /// <summary>
    /// Charges what another node or site reports in <see cref="HeaderNames.Cost"/>: the bytes that it has read and
    /// those that it has rewritten, separated by a space.
    /// </summary>
    public void ChargeReportedCost(string cost)
    {
        if (cost.Split(' ') is [var read, var rewritten])
        {
            ChargeRows(Numbers.Read(read, 0, long.MaxValue) ?? 0, Numbers.Read(rewritten, 0, long.MaxValue) ?? 0);
            SetCostHeader();
        }
    }

    /// <summary>
    /// Rejects a request that returns rows, if its JWT has expired while its body arrived. A plain write may still
    /// finish, and skips this check. Only a JWT has an <c>Issuer</c>.
    /// </summary>
    public Problem? RejectIfExpired() =>
        Caller is { Issuer: not null } && !IsForwardedByNode && api.Consensus.Clock.GetUtcNow() >= Caller.Expires
            ? Authenticator.NoLongerAuthorized
            : null;

    /// <summary>Admits a write that compares or returns rows, and so counts as a read too.</summary>
    /// <returns>Why it may not pass; null if it may.</returns>
    public Problem? AdmitRead() => _account?.AdmitTransaction(operations: 1, writeBytes: 0, reads: true);

    /// <summary>Admits a transaction, now that it is known whether it reads and writes.</summary>
    /// <returns>Why it may not pass; null if it may.</returns>
    public Problem? AdmitTransaction(TransactionInput input, int length) =>
        _account?.AdmitTransaction(
            operations: Math.Max(input.OperationCount, input.If.Length),
            writeBytes: _isBodyCharged || input.OnlyReads ? 0 : length,
            reads: input.HasReads || !input.If.IsEmpty
        );

    /// <summary>
    /// Ends the request in its caller's account. A read whose response has a known length is charged for that here.
    /// Lists pay for their rows as they read them, and feeds for their slices.
    /// </summary>
    public void LeaveAccount()
    {
        if (_account is not { } account)
        {
            return;
        }

        // A transaction that another node has served counts like a read. Only calls of the HTTP API have a route.
        var isForwardedTransaction = _kind == RequestKind.Transaction && Relay.Node is not null;
        var isRead = _kind == RequestKind.Read || isForwardedTransaction;
        if (isRead && Route is not null && Response.StatusCode == StatusCodes.Status200OK)
        {
            ChargeResponse(Response.ContentLength ?? 0);
        }

        _account = null;
        account.Leave();
    }

    private void SetCostHeader()
    {
        if (_reportsCost && _readBytes + _rewrittenBytes > 0)
        {
            var cost = string.Create(CultureInfo.InvariantCulture, $"{_readBytes} {_rewrittenBytes}");
            Response.Headers[HeaderNames.Cost] = cost;
        }
    }
}
