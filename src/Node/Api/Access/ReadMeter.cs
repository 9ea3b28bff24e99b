using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Counts the bytes that a scan reads, and charges them to its caller when it is disposed. So a client that leaves
/// before the end pays too. Not thread-safe.
/// </summary>
internal sealed class ReadMeter(RequestContext request) : IDisposable
{
    /// <summary>What a row costs that is only counted, so that its length is not known.</summary>
    public const int BytesPerKey = 32;

    /// <summary>The bytes that were read so far.</summary>
    public long Bytes { get; set; }

    /// <summary>Counts a row, whether or not it is returned.</summary>
    public void Add(Row row) => Bytes += row.Key.Length + row.Value.Length;

    /// <inheritdoc/>
    public void Dispose() => request.Account?.Charge(Limit.ReadBytes, Bytes);
}
