using System.Collections.Concurrent;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>A scope that a caller may write.</summary>
/// <param name="MaxBytes">The bytes of keys and values that it may hold; null for no limit.</param>
internal sealed record ScopeQuota(Scope Scope, long? MaxBytes);

/// <summary>
/// Enforces the storage quotas of users who sign in with a JWT. A rule of their identity provider can give each user a
/// scope, such as <c>notes/ada/</c>, with a limit of <c>maxBytes</c>. A write that would exceed it is rejected. The
/// leader checks that before it proposes, so the state machine needs to know nothing of these rules. Thread-safe.
/// </summary>
/// <remarks>
/// Measuring a scope for every write would be slow, so its size is an estimate: the last measurement, plus the most
/// that each write admitted since can have added. The scope is measured again before a write is rejected. It is also
/// measured again after a minute, because the estimate misses the writes of callers without a quota.
/// </remarks>
internal sealed class StoredBytes
{
    private const int MaxScopes = 20_000;

    private readonly ConcurrentDictionary<(string Table, string Prefix), ScopeUsage> _usages = new();

    /// <summary>Whether a request's caller has a limit. Only the leader may then propose its transactions.</summary>
    public static bool AppliesTo(RequestContext request) => request.Caller is { Quotas.IsEmpty: false };

    /// <summary>Whether the caller has a limit for any of these rows.</summary>
    public static bool AppliesTo(RequestContext request, IEnumerable<RowGrowth> growths) =>
        AppliesTo(request) && growths.Any(growth => QuotaOf(request, growth.Table, growth.Key) is not null);

    /// <summary>Rejects a write to a table without a leader under a limit, because no node knows its size.</summary>
    public static Problem? RejectLeaderless(RequestContext request, string table, ReadOnlyMemory<byte> key) =>
        QuotaOf(request, table, key) is { } quota
            ? new(ProblemCode.Forbidden, $"the rule for {quota.Scope} has maxBytes, which needs a table with a leader")
            : null;

    /// <summary>Reserves space for a transaction until it is applied.</summary>
    /// <returns>Null if the caller has no limit.</returns>
    public Reservation? Reserve(RequestContext request, ReadOnlySpan<byte> transaction) =>
        AppliesTo(request) ? Reserve(request, RowGrowth.Of(transaction)) : null;

    /// <summary>Reserves space for rows. If they do not fit, the result has a rejection, and holds nothing.</summary>
    public Reservation Reserve(RequestContext request, IEnumerable<RowGrowth> growths, RemoteWrite? remote = null)
    {
        var reservation = new Reservation();
        if (!AppliesTo(request))
        {
            return reservation;
        }

        using var rows = request.ReadRows();
        foreach (var ofScope in growths.GroupBy(growth => QuotaOf(request, growth.Table, growth.Key)))
        {
            // Skip rows without a quota, and writes that add nothing. Over gives the bytes that a write adds to those
            // of the row that it replaces.
            if (ofScope.Key is not { } quota || ofScope.Sum(growth => growth.Over(rows)) is not (> 0 and var bytes))
            {
                continue;
            }

            var needed = remote
                ?.MustFit?.Where(growth => QuotaOf(request, growth.Table, growth.Key) == quota)
                .Sum(growth => growth.Over(rows));
            var usage = UsageOf(quota.Scope);
            if (usage.TryAdd(request.Node, quota, bytes, needed ?? bytes, remote, ofScope) is { } rejection)
            {
                reservation.Dispose();
                return new Reservation { Rejection = rejection };
            }

            if (remote is null)
            {
                reservation.Add(() => usage.Settle(bytes, reservation.LastsUntilIndex));
            }
        }

        return reservation;
    }

    /// <summary>Checks rows that are written later or elsewhere, and so can hold no reservation.</summary>
    /// <param name="remote">Keeps them counted until it is over.</param>
    /// <returns>Why they do not fit; null if they do.</returns>
    public Problem? Check(RequestContext request, IEnumerable<RowGrowth> growths, RemoteWrite? remote = null)
    {
        using var reservation = Reserve(request, growths, remote);
        return reservation.Rejection;
    }

    /// <summary>The growth of transactions that another site, their home, will apply.</summary>
    public static IEnumerable<RowGrowth> GrowthOf(RequestContext request, IEnumerable<TransactionInput> inputs) =>
        RowGrowth.Of(
            inputs.SelectMany(static input => input.Then.Concat(input.Else)).Select(one => Bind(request, one))
        );

    /// <summary>The growth of transactions without the values that they write.</summary>
    public static IEnumerable<RowGrowth> KeyGrowthOf(IEnumerable<TransactionInput> inputs) =>
        RowGrowth.Of(inputs.SelectMany(static input => input.Then.Concat(input.Else)).Select(static one => one.Parsed));

    /// <summary>An operation has its value only once it is bound. The home rejects an invalid one.</summary>
    private static Operation Bind(RequestContext request, OperationInput operation)
    {
        using var rows = request.ReadRows();
        var table = request.Node.Definitions.Find(rows, operation.Table, rows.Position.Revision);
        return table is not null && operation.Bind(table, request.CaptureMoment(), out var bound) is null
            ? bound
            : operation.Parsed;
    }

    /// <summary>
    /// The quota for a row. Of several scopes that contain it, the most generous counts, and <c>Quotas</c> lists that
    /// one first. Null if there is no limit.
    /// </summary>
    private static ScopeQuota? QuotaOf(RequestContext request, string table, ReadOnlyMemory<byte> key) =>
        request.Caller?.Quotas.FirstOrDefault(one => one.Scope.Covers(table, key.Span)) is { MaxBytes: not null } quota
            ? quota
            : null;

    private ScopeUsage UsageOf(Scope scope)
    {
        if (_usages.TryGetValue((scope.Table, scope.Prefix), out var usage))
        {
            return usage;
        }

        if (_usages.Count >= MaxScopes)
        {
            // A scope that is still in use is counted once more.
            _usages.Clear();
        }

        return _usages.GetOrAdd((scope.Table, scope.Prefix), static _ => new ScopeUsage());
    }

    /// <summary>Space for writes that are not applied yet.</summary>
    internal sealed class Reservation : IDisposable
    {
        private Action? _settle;

        /// <summary>Why the writes do not fit; null if they do.</summary>
        public Problem? Rejection { get; init; }

        /// <summary>The log index before which the rows may lack the writes, after their request has ended.</summary>
        public long LastsUntilIndex { get; set; }

        public void Add(Action settle) => _settle += settle;

        /// <summary>Ends the reservation. Its bytes stay in the estimate until the scope is counted again.</summary>
        public void Release() => Interlocked.Exchange(ref _settle, null)?.Invoke();

        public void Dispose() => Release();
    }
}
