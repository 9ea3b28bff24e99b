using System.Net;
using RaftCluster.Chaos.Drills;
using RaftCluster.Chaos.Network;

namespace RaftCluster.Chaos.Regions;

/// <summary>The network between the regions. Each reaches each node of the others through a proxy of its own.</summary>
internal sealed class RegionLinks(Drill drill) : IDisposable
{
    private static readonly Weather _cut = new(Cut: true);
    private static readonly Weather _thin = new(BytesASecond: 300_000);

    private readonly Dictionary<(Region From, Region To), (Direction Way, List<Door> Doors)> _links = [];

    /// <summary>The addresses at which one region reaches the nodes of another.</summary>
    public IEnumerable<string> UrlsOf(Region to, Region from)
    {
        if (!_links.TryGetValue((from, to), out var link))
        {
            var way = new Direction();
            _links[(from, to)] = link = (
                way,
                [
                    .. to.Hosts.Select(host => new Door(new Uri(host.Url).Port, way, way)
                    {
                        Address = IPAddress.Parse(host.Address),
                    }),
                ]
            );
            link.Doors.ForEach(door => door.Open());
        }

        return link.Doors.Select(door => $"https://127.0.0.1:{door.Port}");
    }

    /// <summary>From now on, nothing passes between a region and the others.</summary>
    public void Cut(Region region)
    {
        drill.Note($"{region} is partitioned from the other sites");
        Of(region).ForEach(link => link.Way.Add(_cut));
    }

    /// <summary>Ends a partition. What was under way is lost.</summary>
    public void Heal(Region region)
    {
        drill.Note($"the partition of {region} ends");
        Of(region).ForEach(link => link.Doors.ForEach(door => door.Reset()));
        Of(region).ForEach(link => link.Way.Remove(_cut));
    }

    /// <summary>Limits the rate of a region's links, so that a small backlog takes seconds.</summary>
    public void Throttle(Region region) => Of(region).ForEach(link => link.Way.Add(_thin));

    public void Dispose()
    {
        foreach (var (_, doors) in _links.Values)
        {
            doors.ForEach(door => door.Dispose());
        }
    }

    private List<(Direction Way, List<Door> Doors)> Of(Region region) =>
        [.. _links.Where(link => link.Key.From == region || link.Key.To == region).Select(link => link.Value)];
}
