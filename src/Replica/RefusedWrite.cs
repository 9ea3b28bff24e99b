using System.Text.Json;

namespace RaftCluster.Replica;

/// <summary>One row of a rejected write.</summary>
/// <param name="Table">Its table.</param>
/// <param name="Key">The row's key.</param>
/// <param name="Base">The row as the app saw it; null for an insert.</param>
/// <param name="Value">The row as the app wrote it; null for a delete.</param>
/// <param name="Columns">
/// With the code <c>conflict</c>: the columns that another writer has changed. Only the first row that is in conflict
/// lists them; for the other rows this is empty.
/// </param>
public sealed record RefusedRow(
    string Table,
    string Key,
    JsonElement? Base,
    JsonElement? Value,
    IReadOnlyList<string> Columns
);

/// <summary>A write that the cluster rejected. It stays on the device until the app retries or discards it.</summary>
public sealed class RefusedWrite
{
    private readonly LocalReplica _replica;
    private readonly long _write;

    internal RefusedWrite(LocalReplica replica, long write, Rejection rejection, List<ReplicaChange> changes)
    {
        _replica = replica;
        _write = write;
        Code = rejection.Code;
        Detail = rejection.Detail;
        MayBeApplied = rejection.MayBeApplied;
        Rows = changes.ConvertAll(change => new RefusedRow(
            change.Table,
            change.Key,
            ElementOf(change.Base),
            ElementOf(change.Value),
            new ReplicaKey(change.Table, change.Key) == rejection.Row ? rejection.Columns : []
        ));
    }

    /// <summary>
    /// Why: <c>conflict</c>, <c>malformed</c>, <c>forbidden</c>, <c>table-absent</c>, <c>too-large</c>, <c>fenced</c>,
    /// <c>not-home</c>, <c>conflict-open</c> or <c>out-of-step</c>.
    /// </summary>
    public string Code { get; }

    /// <summary>
    /// Whether the cluster may have applied the write after all. A retry could then add to a sum twice, so check the
    /// rows first. This happens only with <c>out-of-step</c>: after a restore of the cluster, or with a copied file.
    /// </summary>
    public bool MayBeApplied { get; }

    /// <summary>A description of the reason; null if the code is sufficient.</summary>
    public string? Detail { get; }

    /// <summary>All rows of the write.</summary>
    public IReadOnlyList<RefusedRow> Rows { get; }

    /// <summary>
    /// Queues the write again, after all pending writes. Does nothing if it was already retried or discarded.
    /// </summary>
    /// <param name="wins">Whether it also replaces values that this device had not seen.</param>
    /// <param name="cancellation">Cancels the call before anything is changed.</param>
    public Task RetryAsync(bool wins = false, CancellationToken cancellation = default) =>
        _replica.RetryAsync(_write, wins, cancellation);

    /// <summary>Discards the write.</summary>
    /// <param name="cancellation">Cancels the call before anything is changed.</param>
    public Task DiscardAsync(CancellationToken cancellation = default) => _replica.DiscardAsync(_write, cancellation);

    private static JsonElement? ElementOf(byte[]? json)
    {
        using var document = json is null ? null : RowJson.Parse(json);
        return document?.RootElement.Clone();
    }
}
