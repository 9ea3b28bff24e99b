using CsCheck;
using RaftCluster.StateMachine;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Sites;

/// <summary>
/// Three sites patch, renew and end one row with a time to live, and hear each other late. The row must last until a
/// full term after its last keep-alive, at all sites.
/// </summary>
public sealed class KeepAliveModelTests
{
    private const long TtlMs = 10_000;

    private long _now = 1_000_000_000;

    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    [InlineData("merge")]
    public void Row_lasts_a_full_term_after_its_last_keep_alive(string rule)
    {
        using ModelSite one = new(0, rule, () => ++_now), two = new(1, rule, () => ++_now);
        using ModelSite three = new(2, rule, () => ++_now);
        ModelSite[] sites = [one, two, three];
        Meet(sites);
        Gen.Int.Seeded().Sample(seed => Run(sites, new Random(seed)), iter: 150, threads: 1);
    }

    private static void Meet(ModelSite[] sites)
    {
        for (var round = 0; round < 6; round++)
        {
            foreach (var site in sites)
            {
                Array.ForEach([.. sites.Where(other => other != site)], site.Hear);
            }
        }
    }

    private void Run(ModelSite[] sites, Random random)
    {
        var key = $"{_now}";
        sites[0].Do(new Operation.Put("t", Bytes(key), Bytes("""{"a":1}"""), "application/json", new(0, TtlMs)));
        var renewed = _now;
        for (var step = 0; step < 25; step++)
        {
            var (site, other) = (sites[random.Next(3)], sites[random.Next(3)]);
            switch (random.Next(5), site.Leased(key))
            {
                case (0, not null):
                    site.Do(new Operation.Patch("t", Bytes(key), Bytes($$"""{"n":{{step}}}"""), MustExist: true));
                    break;
                case (1, { } row):
                    site.Do(new Operation.RenewExpiry(row.Lease));
                    renewed = _now;
                    break;
                case (2, _):
                    _now += random.Next(4_000_000);
                    Array.ForEach(sites, each => EndIfDue(each, key));
                    break;
                case ( >= 3, var before) when site != other:
                    site.Hear(other);
                    Assert.True(before is null || site.Leased(key) is not { } now || now.Lease == before.Value.Lease);
                    break;
            }
        }

        Meet(sites);
        var deadline = renewed + (1000 * TtlMs);
        if (deadline > _now)
        {
            var rows = sites.Select(site => site.Leased(key)).Select(static row => (row?.Value, row?.Expiry));
            var (value, expiry) = Assert.Single(rows.Distinct());
            Assert.Contains("\"a\":1", value, StringComparison.Ordinal);
            Assert.Equal((deadline, TtlMs), (expiry?.Deadline, expiry?.TtlMs));
        }

        _now = Math.Max(_now, deadline);
        for (var round = 0; round < sites.Length; round++)
        {
            // An open version may take the row's place, and ends next.
            Array.ForEach(sites, each => EndIfDue(each, key));
            Meet(sites);
        }

        Assert.All(sites, site => Assert.Null(site.Leased(key)));
    }

    private void EndIfDue(ModelSite site, string key)
    {
        if (site.Leased(key) is { } row && row.Expiry.Deadline <= _now)
        {
            site.Do(new Operation.EndLeases([row.Lease], Term: 0));
        }
    }
}
