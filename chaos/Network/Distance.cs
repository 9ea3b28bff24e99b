using System.CommandLine;

namespace RaftCluster.Chaos.Network;

/// <summary>
/// The links between nodes that are far apart, which last for a whole run. The nodes lie in three regions by turns. The
/// round trip between the first two regions is 80 ms, and that to the third 150 ms.
/// </summary>
internal static class Distance
{
    /// <summary>The name of links that add nothing to loopback.</summary>
    public const string Near = "near";

    private const int LossPerThousand = 10;

    private static readonly Dictionary<string, int> _bytesASecond = new(StringComparer.Ordinal)
    {
        ["far"] = 100_000_000 / 8,
        ["thin"] = 5_000_000 / 8,
    };

    /// <summary>Creates the option <c>--links</c>.</summary>
    public static Option<string> Option() =>
        new Option<string>("--links")
        {
            Description =
                "The links between a cluster's nodes: near; far, with round trips of 80 and 150 ms, 1% loss and "
                + "100 Mbit/s; or thin, the same with 5 Mbit/s.",
            DefaultValueFactory = _ => Near,
        }.AcceptOnlyFromAmong([Near, .. _bytesASecond.Keys]);

    /// <summary>Gives a network the links of this name. Faults come on top of them.</summary>
    /// <exception cref="HarnessException">This kind of network can't delay.</exception>
    public static async Task ApplyAsync(NodeNetwork network, string links)
    {
        if (links == Near)
        {
            return;
        }

        if (network is not DoorNetwork)
        {
            throw new HarnessException($"--links {links} needs --network proxies");
        }

        var regions = network.Members.Index().ToDictionary(each => each.Item.Id, each => each.Index % 3);
        foreach (var way in network.Ways((from, to) => regions[from] != regions[to]))
        {
            var delay = Math.Max(regions[way.From], regions[way.To]) == 1 ? 40 : 75;
            await network.AddAsync(
                [way],
                new Weather(Delay: delay, Loss: LossPerThousand, BytesASecond: _bytesASecond[links])
            );
        }
    }
}
