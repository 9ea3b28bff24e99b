using System.IO.Hashing;

namespace RaftCluster.StateMachine;

/// <summary>How an operation changes the length of one row.</summary>
/// <param name="KeyHash">A hash of the row's key.</param>
/// <param name="Added">How many bytes it adds at most.</param>
/// <param name="Rewrites">Whether it writes anew what the row had.</param>
public readonly record struct RowGrowth(ulong KeyHash, long Added, bool Rewrites)
{
    /// <summary>Null for an operation that writes no single row.</summary>
    internal static RowGrowth? Of(Operation operation) => operation switch
    {
        Operation.Put put => Of(put.Key, put.Value.Length, rewrites: false),
        Operation.Append append => Of(append.Key, append.Value.Length, rewrites: true),
        Operation.Patch patch => Of(patch.Key, patch.Value.Length, rewrites: true),
        Operation.Add or Operation.Rewrite => Of(operation.Touches()[0].Start, added: 0, rewrites: true),
        _ => null,
    };

    private static RowGrowth Of(ReadOnlyMemory<byte> key, long added, bool rewrites) =>
        new(XxHash3.HashToUInt64(key.Span), added, rewrites);
}
