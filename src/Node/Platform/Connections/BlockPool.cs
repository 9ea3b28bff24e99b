using System.Buffers;
using Microsoft.AspNetCore.Connections.Features;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// The memory pool for Kestrel's output. Kestrel may rent zero bytes and expects a whole block, as a web host's pool
/// returns. The shared pool would return an empty buffer.
/// </summary>
internal sealed class BlockPool : MemoryPool<byte>, IMemoryPoolFeature
{
    private const int Block = 4096;

    public static readonly BlockPool Instance = new();

    public override int MaxBufferSize => Shared.MaxBufferSize;

    MemoryPool<byte> IMemoryPoolFeature.MemoryPool => this;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1) => Shared.Rent(Math.Max(minBufferSize, Block));

    protected override void Dispose(bool disposing) { }
}
