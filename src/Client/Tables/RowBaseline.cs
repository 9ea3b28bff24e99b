namespace RaftCluster.Client;

/// <summary>
/// The JSON that a typed row was read from. A patch can't compare with the row's object: the caller may have changed
/// that in place, or through a list that a <c>with</c> expression shares.
/// </summary>
internal sealed class RowBaseline<T>(T value, ReadOnlyMemory<byte> json)
{
    private readonly ReadOnlyMemory<byte> _read = json;
    private volatile Patch? _last;

    /// <summary>The JSON with all patches through this row, also those from copies of its object.</summary>
    internal ReadOnlyMemory<byte> Written => _last?.Written ?? _read;

    /// <summary>The JSON for a copy. A patch that repeats the last one's key must repeat its request.</summary>
    internal ReadOnlyMemory<byte> JsonFor(Idempotency key) =>
        _last switch
        {
            null => _read,
            var last => key.IsGiven && key.KeyOf(automatically: false) == last.Key ? last.Before : last.After,
        };

    /// <summary>False once the caller has put another value into the row, to compare with that.</summary>
    internal bool IsOf(T other) =>
        typeof(T).IsValueType ? EqualityComparer<T>.Default.Equals(value, other) : ReferenceEquals(value, other);

    /// <summary>Records stored changes, so that a later patch neither repeats them nor misses their undo.</summary>
    internal void Advance(Idempotency key, byte[] patched, byte[] written) =>
        _last = new Patch(key.KeyOf(automatically: false), JsonFor(key), patched, written);

    private sealed record Patch(
        string? Key,
        ReadOnlyMemory<byte> Before,
        ReadOnlyMemory<byte> After,
        ReadOnlyMemory<byte> Written
    );
}

/// <summary>A member that does not count for its record's equality.</summary>
internal readonly record struct Uncompared<T>(T? Value)
    where T : class
{
    public bool Equals(Uncompared<T> other) => true;

    public override int GetHashCode() => 0;
}
