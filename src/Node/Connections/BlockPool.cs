using System.Buffers;
using Microsoft.AspNetCore.Connections.Features;

namespace RaftCluster.Node.Connections;

/// <summary>
/// Memory for what the server writes. It asks for as little as nothing, and expects a block then, as the pool of a web host gives;
/// the shared one would give it nothing.
/// </summary>
internal sealed class BlockPool : MemoryPool<byte>, IMemoryPoolFeature
{
    private const int Block = 4096;

    /// <summary>The one that all connections use.</summary>
    public static readonly BlockPool Instance = new();

    /// <inheritdoc/>
    public override int MaxBufferSize => Shared.MaxBufferSize;

    MemoryPool<byte> IMemoryPoolFeature.MemoryPool => this;

    /// <inheritdoc/>
    public override IMemoryOwner<byte> Rent(int minBufferSize = -1) => Shared.Rent(Math.Max(minBufferSize, Block));

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
    }
}
