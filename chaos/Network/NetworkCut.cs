namespace RaftCluster.Chaos.Network;

/// <summary>A cut of some network paths, which is healed when this is disposed.</summary>
internal sealed class NetworkCut(NodeNetwork network, IReadOnlyList<Way> ways) : IAsyncDisposable
{
    private static readonly Weather _cut = new(Cut: true);

    /// <summary>Cuts the paths.</summary>
    public static async Task<NetworkCut> BeginAsync(NodeNetwork network, IReadOnlyList<Way> ways)
    {
        await network.AddAsync(ways, _cut);
        return new NetworkCut(network, ways);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync() => await network.RemoveAsync(ways, _cut);
}
