namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// About the lowest and the highest row key that were written, and so how far the next flushed file reaches. Only for
/// the estimate of a <see cref="RewriteCost"/>: a key that is added during <see cref="Reset"/> may be missed.
/// </summary>
internal sealed class WrittenRange
{
    /// <summary>The bytes of a key after its table that count. With more, each rising key would be copied.</summary>
    private const int KeyPrefixLength = 4;

    private volatile byte[]? _first;
    private volatile byte[]? _last;

    /// <summary>Both ends; empty if nothing was written.</summary>
    public (byte[] First, byte[] Last) Bounds =>
        (_first, _last) is ({ } first, { } last) ? (first, [.. last, byte.MaxValue]) : ([], []);

    public void Add(ReadOnlySpan<byte> rowKey)
    {
        var prefix = rowKey[..^Math.Max(0, RowKey.KeyOf(rowKey).Length - KeyPrefixLength)];
        if (_first is not { } first || prefix.SequenceCompareTo(first) < 0)
        {
            _first = prefix.ToArray();
        }

        if (_last is not { } last || prefix.SequenceCompareTo(last) > 0)
        {
            _last = prefix.ToArray();
        }
    }

    public void Reset() => (_first, _last) = (null, null);
}
