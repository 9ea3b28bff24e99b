using System.Globalization;
using System.Runtime.CompilerServices;
using RaftCluster.Node.Api;
using RaftCluster.Node.Operations.Diagnosis;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <content>
/// This part reports a request for rows to <see cref="RequestTop"/>. The request's first key stands for it, and is
/// counted at its end, with the rows that were scanned. That key is in the path, or else the handler names it.
/// </content>
internal sealed partial class Call
{
    // Most requests have their key in the path, and need not carry these 64 bytes.
    private StrongBox<TouchedKeys>? _firstKeys;
    private long _scanned;

    private RequestTop Top => api.Diagnosis.Top;

    private string? Address =>
        http.Connection.RemoteIpAddress is { } address
            ? (address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address).ToString()
            : null;

    public override void CountScanned(long rows) => Interlocked.Add(ref _scanned, rows);

    /// <summary>Names the keys of a transaction's conditions, and of the branch for their success.</summary>
    public void Touch(TransactionInput input)
    {
        foreach (var operation in input.Then)
        {
            Touch(
                operation.Parsed,
                static parsed => parsed.Touches() is [var keys, ..] ? keys : TouchedKeys.Row("", default, writes: false)
            );
        }

        foreach (var condition in input.If)
        {
            Touch(condition, static each => TouchedKeys.Row(each.Table, each.Key, writes: false));
        }
    }

    /// <summary>Names the keys of one part of the body. They are computed only if they are needed.</summary>
    public void Touch<T>(T part, Func<T, TouchedKeys> keysOf)
    {
        if (_firstKeys is null)
        {
            _firstKeys = new(keysOf(part));
            Top.Advance(api.Time.GetElapsedTime(0));
        }
        else if (Top.DrawWeight() is > 0 and var weight)
        {
            CountUse(keysOf(part), scanned: 0, weight);
        }
    }

    /// <summary>Reports the finished request, unless it lacked a valid token.</summary>
    public void RecordInTop(long started, TimeSpan took)
    {
        if ((!IsRowRequest && _firstKeys is null) || (Caller is null && api.Authenticator is not null))
        {
            return;
        }

        Top.Advance(api.Time.GetElapsedTime(0, started) + took);
        var weight = Top.DrawWeight();
        if (weight > 0)
        {
            CountUse(FirstKeys(), _scanned, weight);
        }

        if (weight > 0 || RequestTop.IsNotable(took, _scanned))
        {
            ListIfSlow(took);
        }
    }

    private void CountUse(in TouchedKeys keys, long scanned, int weight)
    {
        // The node that forwarded a request counts its keys. A malformed body names no table.
        if (keys.Table.Length > 0 && !IsForwardedByNode)
        {
            var (reads, writes) = keys.Writes ? (0, 1) : (1, 0);
            var (table, key) = (TopText.Of(keys.Table), TopText.Of(keys.Start.Span));
            var caller = TopText.Of(Caller?.Name ?? Address ?? "");
            Top.Count(new BusyKey(table, key, keys.End is not null, reads, writes, scanned, caller), weight);
        }
    }

    private void ListIfSlow(TimeSpan took)
    {
        var operation = Etcd?.Method.Name ?? Route!.Operation ?? Method;
        var table = TopText.Of(_firstKeys?.Value.Table ?? Uri.UnescapeDataString(TableText));
        var caller = Caller is null ? null : TopText.Of(Caller.Name);

        // The node that forwarded a request lists it too, but does not know of a scan.
        const int fewRows = 10;
        if (!Top.WouldList(operation, table, caller, took) || (_scanned < fewRows && IsForwardedByNode))
        {
            return;
        }

        var keys = FirstKeys();
        Top.List(
            new SlowRequest(
                api.Options.Node,
                api.Diagnosis.Now,
                took.TotalMilliseconds,
                operation,
                table,
                TopText.Of(keys.Start.Span),
                Range: keys.End is not null,
                target.Query.Length == 0 ? null : TopText.Of(Uri.UnescapeDataString(target.Query)),
                caller,
                Address,
                IsForwardedByNode ? TopText.Of(Request.Headers[HeaderNames.ForwardedBy].ToString()) : null,
                _scanned,
                Etcd?.Code.ToString() ?? RouteMeters.StatusOf(this).ToString(CultureInfo.InvariantCulture)
            )
        );
    }

    private TouchedKeys FirstKeys() => _firstKeys?.Value ?? KeysInTarget();

    private TouchedKeys KeysInTarget()
    {
        var table = Uri.UnescapeDataString(TableText);
        if (!KeyText.IsEmpty || table.Length == 0)
        {
            return TouchedKeys.Row(table, PercentEncoding.Decode(KeyText), MayChange);
        }

        // The handler has consumed the parsed parameters.
        var isValid = QueryParameters.Read(target.Query, out var query) is null;
        var start = isValid ? query.TakeBytes("prefix") ?? query.TakeBytes("start") : null;
        return TouchedKeys.Rows(table, new KeyRange(start, default), MayChange);
    }
}
