using RaftCluster.StateMachine;
using static RaftCluster.Tests.Node.Features.Sites.ModelSite;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>A site that learns of a row's end from another site tells an expiry from a cancellation too.</summary>
public sealed class SharedExpiryEventTests
{
    private const long TtlMs = 3_600_000;

    private long _now = 1_000_000_000;

    public static MatrixTheoryData<string, bool> Cases { get; } = new(["newest", "merge"], [false, true]);

    [Theory]
    [MemberData(nameof(Cases))]
    public void Both_sites_report_the_same_cause(string rule, bool isOnClientLease)
    {
        using ModelSite one = new(0, rule, () => ++_now),
            two = new(1, rule, () => ++_now);
        Meet([one, two]);

        Write("deleted");
        one.Set("deleted", null);
        AssertAtBoth(ChangeOperation.Delete);

        Write("revoked");
        one.Do(new Operation.EndLeases([one.Leased("revoked")!.Value.Lease], Term: 0));
        AssertAtBoth(ChangeOperation.Delete);

        Write("revoked late");
        _now += (TtlMs - 5000) * 1000;
        one.Do(new Operation.EndLeases([one.Leased("revoked late")!.Value.Lease], Term: 0));
        AssertAtBoth(ChangeOperation.Delete);

        // By the clock of the other site, the deadline is still five seconds away.
        Write("due");
        _now += (TtlMs - 5000) * 1000;
        one.Expire("due");
        AssertAtBoth(ChangeOperation.Expire);

        void Write(string key)
        {
            var lease = isOnClientLease ? new LeaseChoice(one.Grant(), 0) : new LeaseChoice(0, TtlMs);
            one.Do(new Operation.Put("t", Bytes(key), Bytes("""{"a":1}"""), "application/json", lease));
            AssertAtBoth(ChangeOperation.Insert);
        }

        void AssertAtBoth(ChangeOperation expected)
        {
            two.Hear(one);
            Assert.Equal(expected, one.LastChange());
            Assert.Equal(expected, two.LastChange());
        }
    }

    [Theory, InlineData("newest"), InlineData("record"), InlineData("merge")]
    public void Revocation_that_a_site_of_the_last_release_relays_is_no_expiry(string rule)
    {
        using ModelSite one = new(0, rule, () => ++_now),
            relay = new(1, rule, () => ++_now),
            three = new(2, rule, () => ++_now);
        ModelSite[] sites = [one, relay, three];
        Meet(sites);
        var ttl = new LeaseChoice(0, TtlMs);
        one.Do(new Operation.Put("t", Bytes("job"), Bytes("""{"a":1}"""), "application/json", ttl));
        Meet(sites);
        one.Do(new Operation.EndLeases([one.Leased("job")!.Value.Lease], Term: 0));

        _now += (TtlMs - 5000) * 1000;
        relay.DoIn(EntryFormats.Floor, new Operation.MergeRow("t", one.Record("job")!.ToArray()));
        three.Hear(relay);

        Assert.Equal(ChangeOperation.Delete, three.LastChange());
    }
}
