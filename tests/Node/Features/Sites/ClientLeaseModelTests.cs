using CsCheck;
using RaftCluster.StateMachine;
using static RaftCluster.Tests.Node.Features.Sites.ModelSite;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>
/// Three sites patch the rows of a client's lease and hear each other late. They must agree, and the rows must last
/// exactly as long as the lease, unless somebody puts them anew or a site is too old to know of the lease.
/// </summary>
public sealed class ClientLeaseModelTests
{
    private long _now = 1_000_000_000;

    public static MatrixTheoryData<string, bool> Cases { get; } = new(["newest", "record", "merge"], [false, true]);

    [Theory, Long]
    [MemberData(nameof(Cases))]
    public void Rows_end_with_the_lease_at_all_sites(string rule, bool replaces)
    {
        using ModelSite one = new(0, rule, () => ++_now),
            two = new(1, rule, () => ++_now);
        using ModelSite three = new(2, rule, () => ++_now);
        ModelSite[] sites = [one, two, three];
        Meet(sites);
        Gen.Int.Seeded().Sample(seed => Run(sites, new Random(seed), replaces), iter: 60, threads: 1);
    }

    [Fact]
    public void Proxy_that_a_drop_has_left_over_is_made_again_under_its_id()
    {
        using ModelSite one = new(0, "newest", () => ++_now),
            two = new(1, "newest", () => ++_now);
        Meet([one, two]);
        var lease = new LeaseChoice(one.Grant(), 0);
        one.Do(Put("a", lease));
        two.Hear(one);
        var (proxy, created) = (two.Leased("a")!.Value.Lease, two.Revision);

        // Only older entries can put a row of an unshared table on a proxy.
        two.DoIn(
            EntryFormats.Floor,
            new Operation.Put("local", Bytes("k"), Bytes("v"), null, new LeaseChoice(proxy, 0))
        );
        two.Set("a", null);
        two.Drop("local");
        one.Do(Put("b", lease));

        two.Hear(one);
        two.Do(new Operation.EndLeases([proxy], Term: 1) { Created = [created] });

        Assert.Equal(proxy, two.Leased("b")?.Lease);
    }

    private static Operation.Put Put(string key, LeaseChoice lease) =>
        new("t", Bytes(key), Bytes("""{"a":1}"""), "application/json", lease);

    private static string? AgreedValue(ModelSite[] sites, string key) =>
        Assert.Single(sites.Select(site => site.Leased(key)?.Value).Distinct());

    private static void Play(ModelSite[] sites, string[] keys, Random random, bool replaces)
    {
        for (var step = 0; step < 15; step++)
        {
            var (site, other, key) = (sites[random.Next(3)], sites[random.Next(3)], keys[random.Next(2)]);
            switch (random.Next(replaces ? 12 : 9))
            {
                case < 3 when site.Leased(key) is not null:
                    site.Do(new Operation.Patch("t", Bytes(key), Bytes($$"""{"n":{{step}}}"""), MustExist: true));
                    break;
                case < 9 when site != other:
                    site.Hear(other);
                    break;
                case 9:
                    site.Set(key, null);
                    break;
                case 10:
                    site.Do(Put(key, default));
                    break;
                case 11:
                    site.Do(Put(key, new LeaseChoice(site.Grant(), 0)));
                    break;
            }
        }
    }

    private void Run(ModelSite[] sites, Random random, bool replaces)
    {
        string[] keys = [$"{_now}a", $"{_now}b"];
        var lease = sites[0].Grant();
        sites[0].Do([.. keys.Select(key => Put(key, new LeaseChoice(lease, 0)))]);
        Play(sites, keys, random, replaces);
        Meet(sites);
        Assert.All(keys, key => Assert.True(AgreedValue(sites, key) is not null || replaces));

        Play(sites, keys, random, replaces);
        sites[0].Do(new Operation.EndLeases([lease], Term: 0));
        Play(sites, keys, random, replaces);
        for (var round = 0; round < sites.Length; round++)
        {
            // An open version may take the row's place, and ends next.
            Meet(sites);
            sites[0].EndProxies();
        }

        Meet(sites);
        Assert.All(keys, key => Assert.True(AgreedValue(sites, key) is null || replaces));
    }
}
