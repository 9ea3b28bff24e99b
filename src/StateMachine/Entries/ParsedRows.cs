namespace RaftCluster.StateMachine;

/// <summary>
/// The bytes of rows that one transaction parses as JSON: for patches, additions, uploads and conditions on columns. A
/// short request can name any number of them, and all other writes wait meanwhile. Its conditions and its two branches
/// are parts that count separately, so that a condition on each patched row does not halve the limit.
/// </summary>
/// <remarks>
/// The upkeep of indexes does not count, so that puts and deletes never depend on the rows that they replace. It parses
/// each row once, and rebuilds none.
/// </remarks>
public sealed class ParsedRows
{
    /// <summary>The limit of each part, which is the size of the largest request.</summary>
    public const int MaxBytes = 4 << 20;

    /// <summary>A part that names only one row may parse it this often, whatever its length is.</summary>
    public const int MaxParsesOfOneRow = 16;

    private object? _firstRow;
    private bool _hasOtherRows;
    private int _parses;
    private long _bytesOfPart;

    /// <summary>The bytes of the costliest part.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether a part exceeds the limit, so that the transaction must not be proposed.</summary>
    public bool IsTooMuch { get; private set; }

    /// <param name="row">Any object that stands for the row.</param>
    internal void Add(object row, long length)
    {
        _firstRow ??= row;
        _hasOtherRows |= row != _firstRow;
        _parses++;
        _bytesOfPart += length;
        Bytes = Math.Max(Bytes, _bytesOfPart);
        IsTooMuch |= _bytesOfPart > MaxBytes && (_hasOtherRows || _parses > MaxParsesOfOneRow);
    }

    internal void EndPart() => (_firstRow, _hasOtherRows, _parses, _bytesOfPart) = (null, false, 0, 0);
}
