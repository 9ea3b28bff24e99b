using RaftCluster.Node.Operations.Diagnosis;

namespace RaftCluster.Tests.Node.Operations.Diagnosis;

public sealed class RequestTopTests
{
    private readonly RequestTop _top = new();

    [Fact]
    public void Hot_key_is_found_among_a_million_others_from_few_samples()
    {
        var samples = 0;
        for (var use = 0; use < 2_500_000; use++)
        {
            _top.Advance(TimeSpan.FromSeconds(use / 50_000));
            if (_top.DrawWeight() is > 0 and var weight)
            {
                samples++;
                _top.Count(Use(use % 10 == 0 ? "hot" : $"{use}"), weight);
            }
        }

        // The bounds are more than eight standard deviations away.
        var busiest = _top.Read(minutes: 1).Busiest;
        Assert.Equal(("hot", 1), (busiest[0].Key, busiest[1].Writes));
        Assert.InRange(busiest[0].Writes, 100_000, 400_000);
        Assert.InRange(samples, 1, 12_000);
    }

    [Fact]
    public void Repeated_slow_request_leaves_room_for_the_others()
    {
        for (var at = 0; at < 100; at++)
        {
            _top.List(Request("scanned", 1000 + at));
            _top.List(Request($"t{at}", at));
        }

        Assert.Equal(
            [1099, 1098, 1097, .. Enumerable.Range(83, 17).Reverse()],
            _top.Read(minutes: 1).Slowest.Select(request => (int)request.TookMs)
        );
    }

    [Fact]
    public void Old_minutes_are_forgotten()
    {
        for (var minute = 0; minute < 10; minute++)
        {
            _top.Advance(TimeSpan.FromMinutes(minute));
            _top.Count(Use("a"), weight: 1);
            _top.List(Request("t", 100 - minute));
        }

        Assert.Equal((2, 6), (_top.Read(minutes: 1).Busiest[0].Writes, _top.Read(minutes: 5).Busiest[0].Writes));
        Assert.Equal(96, _top.Read(minutes: 5).Slowest[0].TookMs);
        _top.Advance(TimeSpan.FromHours(1));
        Assert.Empty(_top.Read(minutes: 5).Busiest);
    }

    private static BusyKey Use(string key) => new("kv", key, Range: false, Reads: 0, Writes: 1, Scanned: 0, "web");

    private static SlowRequest Request(string table, int ms) =>
        new("n1", default, ms, "GET", table, "", Range: true, null, "web", null, null, Scanned: 0, "200");
}
