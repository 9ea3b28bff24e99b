namespace RaftCluster.Chaos.Network;

/// <summary>Ways that stay cut until this is disposed.</summary>
internal sealed class NetworkCut(NodeNetwork network, IReadOnlyList<Way> ways) : IAsyncDisposable
{
    private static readonly Weather _cut = new(Cut: true);

    /// <summary>Cuts the ways.</summary>
    public static async Task<NetworkCut> BeginAsync(NodeNetwork network, IReadOnlyList<Way> ways)
    {
        await network.AddAsync(ways, _cut);
        return new NetworkCut(network, ways);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync() => await network.RemoveAsync(ways, _cut);
}
