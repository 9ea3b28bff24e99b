using System.Text.Json.Nodes;
using CsCheck;
using RaftCluster.StateMachine;
using static RaftCluster.Tests.Node.Features.Sites.ModelSite;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>
/// Three sites forget the tombstones of counters, each at its own time. No addition is lost or counts twice, and none
/// of a deleted counter returns.
/// </summary>
public sealed class ForgottenSumTests : IDisposable
{
    private const string Columns = """[{"name":"n","type":"number","nullable":false,"merge":"sum"}]""";
    private const long TtlMs = 3_600_000;

    private readonly ModelSite[] _sites;
    private long _now = 1_000_000_000;

    public ForgottenSumTests()
    {
        _sites =
        [
            .. Enumerable
                .Range(0, 3)
                .Select(at => new ModelSite(at, "merge", () => _now += 10, hasRealId: true, Columns)),
        ];
        Meet(_sites);
    }

    public void Dispose() => Array.ForEach(_sites, static site => site.Dispose());

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Counter_starts_from_nothing_whichever_site_has_forgotten_it(bool expires)
    {
        Add(_sites[0], "k", 5, expires);
        Add(_sites[1], "k", 7, expires);
        Meet(_sites);
        RemoveAndForget("k", _sites[0]);

        Array.ForEach(_sites, site => Add(site, "k", 1));
        Meet(_sites);

        Assert.All(_sites, static site => Assert.Equal(3, SumAt(site, "k")));
        Assert.All(_sites, static site => Assert.Empty(site.Lost("k")));
    }

    [Fact]
    public void Site_that_has_forgotten_nothing_adds_to_a_counter_that_has()
    {
        Add(_sites[1], "k", 7);
        RemoveAndForget("k", _sites[0]);
        Add(_sites[0], "k", 1);
        _sites[1].Hear(_sites[0]);

        Add(_sites[1], "k", 1);
        Add(_sites[2], "k", 1);
        Meet(_sites);

        Assert.All(_sites, static site => Assert.Equal(3, SumAt(site, "k")));
    }

    [Fact]
    public void Forgotten_tombstone_does_not_return_with_a_copy()
    {
        Add(_sites[0], "k", 5);
        RemoveAndForget("k", _sites[0]);

        _sites[1].Set("other", "{}");
        _sites[1].DropHistory();
        Meet(_sites);

        Assert.Null(_sites[0].Record("k"));
    }

    [Theory]
    [InlineData(0, 0, null)]
    [InlineData(0, 2, 2L)]
    [InlineData(1, 0, 1L)]
    [InlineData(1, 2, 3L)]
    public void Old_subtotal_of_a_restored_site_does_not_count(int addedThere, int addedHere, long? sum)
    {
        Add(_sites[0], "k", 100);
        Add(_sites[1], "k", 200);
        Add(_sites[2], "k", 400);
        Meet(_sites);
        _sites[1].Save();
        Add(_sites[0], "k", 800);
        RemoveAndForget("k", _sites);
        if (addedHere > 0)
        {
            Add(_sites[0], "k", addedHere);
        }

        _sites[1].Restore();
        _sites[0].Hear(_sites[1]);
        if (addedThere > 0)
        {
            Add(_sites[1], "k", addedThere);
        }

        _sites[0].Hear(_sites[1]);
        Meet(_sites);

        Assert.All(_sites, site => Assert.Equal(sum, SumAt(site, "k")));
        Array.ForEach(_sites, site => Add(site, "k", 10));
        Meet(_sites);
        Assert.All(_sites, site => Assert.Equal((sum ?? 0) + 30, SumAt(site, "k")));
    }

    /// <summary>
    /// Site 1 creates the counter again, and no other site has forgotten it. Each digit is a step after the restore:
    /// 0 and 2 are that site hearing site 1, 1 is site 1 hearing site 0, and + is site 1 adding 1.
    /// </summary>
    [Theory]
    [InlineData("+0", false)]
    [InlineData("+02", true)]
    [InlineData("+1+2", false)]
    [InlineData("+1+2", true)]
    [InlineData("1+0", false)]
    [InlineData("0+0+2", false)]
    public void Old_subtotal_does_not_count_in_a_counter_created_again(string steps, bool endsOrigin)
    {
        Add(_sites[2], "k", 500);
        Meet(_sites);
        _sites[1].Save();
        if (endsOrigin)
        {
            _sites[2].Save();
            _sites[2].Restore();
        }

        RemoveAndForget("k", _sites[1]);
        Add(_sites[1], "k", 10);
        Meet(_sites);
        _sites[1].Restore();

        foreach (var step in steps)
        {
            Action act = step switch
            {
                '+' => () => Add(_sites[1], "k", 1),
                '1' => () => _sites[1].Hear(_sites[0]),
                _ => () => _sites[step - '0'].Hear(_sites[1]),
            };
            act();
        }

        Meet(_sites);
        Assert.All(_sites, site => Assert.Equal(10 + steps.Count(static step => step == '+'), SumAt(site, "k")));
    }

    /// <summary>Whichever sites have forgotten a counter, and in whatever order they then hear each other.</summary>
    [Fact, Long]
    public void Restored_site_brings_nothing_old_into_a_new_counter() =>
        Gen.Int.Seeded().Sample(seed => RestoreAfterNewCounter(new Random(seed)), iter: 60, threads: 1);

    [Fact]
    public void Cancelling_an_old_subtotal_keeps_a_number_too_long_for_a_sum()
    {
        var digits = new string('9', 1001);
        Add(_sites[2], "k", 100);
        Meet(_sites);
        _sites[1].Save();
        RemoveAndForget("k", _sites);
        _sites[0].Set("k", $$"""{"c":{{digits}},"n":1}""");
        _sites[1].Restore();
        Add(_sites[1], "k", 1);
        var withSum = Columns.Replace(
            "]",
            """,{"name":"c","type":"number","nullable":false,"merge":"sum"}]""",
            StringComparison.Ordinal
        );
        Array.ForEach(_sites, site => site.Define(withSum));

        Meet(_sites);

        Assert.All(_sites, site => Assert.Equal($$"""{"c":{{digits}},"n":2}""", site.Leased("k")?.Value));
    }

    [Fact]
    public void Counter_whose_old_subtotal_is_cancelled_keeps_its_deadline()
    {
        Add(_sites[0], "k", 100, expires: true);
        Meet(_sites);
        _sites[1].Save();
        RemoveAndForget("k", _sites);
        _sites[1].Restore();
        Add(_sites[1], "k", 1);
        var expiry = _sites[1].Leased("k")!.Value.Expiry;

        Meet(_sites);

        Assert.All(_sites, site => Assert.Equal((1, expiry), (SumAt(site, "k"), site.Leased("k")?.Expiry)));
    }

    /// <summary>
    /// Each addition is another bit. A counter is removed only when all sites have it, and no site adds to it before
    /// the removal has arrived. So exactly the later additions must count.
    /// </summary>
    [Theory, Long]
    [InlineData(false)]
    [InlineData(true)]
    public void Each_addition_since_the_last_removal_counts_once(bool restores) =>
        Gen.Int.Seeded().Sample(seed => Run(new Random(seed), restores), iter: 100, threads: 1);

    /// <summary>Removals meet additions here, which then keep some of the removed amounts, but never twice.</summary>
    [Fact, Long]
    public void Sums_are_those_of_sites_that_forget_nothing()
    {
        ModelSite[] keepers =
        [
            .. Enumerable
                .Range(0, 3)
                .Select(at => new ModelSite(at, "merge", () => _now += 10, hasRealId: true, Columns)),
        ];
        try
        {
            Meet(keepers);
            Gen.Int.Seeded().Sample(seed => Compare(new Random(seed), keepers), iter: 40, threads: 1);
        }
        finally
        {
            Array.ForEach(keepers, static site => site.Dispose());
        }
    }

    private static long? SumAt(ModelSite site, string key) =>
        site.Leased(key) is { } row ? (long)JsonNode.Parse(row.Value)!["n"]! : null;

    private static void Add(ModelSite site, string key, long amount, bool expires = false)
    {
        if (expires && site.Leased(key) is null)
        {
            var value = Bytes($$"""{"n":{{amount}}}""");
            site.Do(new Operation.Put("t", Bytes(key), value, "application/json", new LeaseChoice(0, TtlMs)));
        }
        else
        {
            site.Do(new Operation.Add("t", Bytes(key), "n", Bytes($"{amount}")));
        }
    }

    private static void Remove(ModelSite site, string key)
    {
        if (site.Leased(key) is { Lease: > 0 } row)
        {
            site.Do(new Operation.EndLeases([row.Lease], Term: 0));
        }
        else
        {
            site.Set(key, null);
        }
    }

    private void RemoveAndForget(string key, params ModelSite[] forgetters)
    {
        Meet(_sites);
        Remove(_sites[2], key);
        Meet(_sites);
        Array.ForEach(forgetters, static site => site.Sweep());
        Assert.All(_sites, site => Assert.Equal(forgetters.Contains(site), site.Record(key) is null));
    }

    private void Run(Random random, bool restores)
    {
        var (key, bit) = ($"{_now}", 1L);
        for (var life = 0; life < 4; life++)
        {
            // A restored site brings the counter as it was in an earlier life, and may add to that.
            var restored = restores && life > 0 && random.Next(2) == 0 ? _sites[1] : null;
            var owed = 0L;
            if (restored is not null)
            {
                Array.ForEach(_sites, static site => site.Sweep());
                restored.Restore();
            }

            var expires = random.Next(2) == 0;
            for (var (step, adds) = (0, 0); step < 25; step++)
            {
                var at = random.Next(3);
                var (site, other) = (_sites[at], _sites[(at + 1 + random.Next(2)) % 3]);
                switch (random.Next(10))
                {
                    case < 3 when adds++ < 12:
                        Add(site, key, bit, expires);
                        (owed, bit) = (owed | bit, bit << 1);
                        break;
                    case 3:
                        site.Sweep();
                        break;
                    case 4:
                        site.DropHistory();
                        break;
                    default:
                        site.Hear(other);
                        break;
                }
            }

            Meet(_sites);
            Assert.All(_sites, site => Assert.Equal(owed, SumAt(site, key) ?? 0));
            if (life == 0 || random.Next(2) == 0)
            {
                _sites[1].Save();
            }

            Remove(_sites[random.Next(3)], key);
            Meet(_sites);
        }

        Array.ForEach(_sites, static site => site.Sweep());
        Assert.All(_sites, site => Assert.Null(site.Record(key)));
    }

    private void RestoreAfterNewCounter(Random random)
    {
        var (key, expires) = ($"{_now}", random.Next(2) == 0);
        Array.ForEach(_sites, site => Add(site, key, 500, expires));
        Meet(_sites);
        _sites[1].Save();
        RemoveAndForget(key, [.. _sites.Where(_ => random.Next(2) == 0)]);
        Add(_sites[random.Next(3)], key, 1);
        Meet(_sites);
        _sites[1].Restore();
        var owed = 1;
        for (var step = 0; step < 10; step++)
        {
            var at = step == 0 ? 1 : random.Next(3);
            if (step == 0 || random.Next(3) == 0)
            {
                Add(_sites[at], key, 1);
                owed++;
            }
            else
            {
                _sites[at].Hear(_sites[(at + 1 + random.Next(2)) % 3]);
            }
        }

        Meet(_sites);
        Assert.All(_sites, site => Assert.Equal(owed, SumAt(site, key)));
    }

    private void Compare(Random random, ModelSite[] keepers)
    {
        var (key, bit) = ($"{_now}", 1L);
        for (var step = 0; step < 120; step++)
        {
            var (at, what) = (random.Next(3), random.Next(20));
            var other = (at + 1 + random.Next(2)) % 3;
            foreach (var sites in (ModelSite[][])[_sites, keepers])
            {
                Action act = what switch
                {
                    < 3 when bit < 1L << 50 => () => Add(sites[at], key, bit),
                    < 6 => () => sites[at].Set(key, null),
                    < 7 => () => Meet(sites),
                    < 11 when sites == _sites => sites[at].Sweep,
                    < 11 => () => { },
                    _ => () => sites[at].Hear(sites[other]),
                };
                act();
            }

            bit <<= what < 3 && bit < 1L << 50 ? 1 : 0;
            Assert.Equal(keepers.Select(site => SumAt(site, key)), _sites.Select(site => SumAt(site, key)));
        }

        Meet(_sites);
        Meet(keepers);
        Assert.Single(_sites.Concat(keepers).Select(site => SumAt(site, key)).Distinct());
    }
}
