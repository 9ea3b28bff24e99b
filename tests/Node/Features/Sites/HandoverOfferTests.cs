using System.Text;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Which offers a site builds and stores, and which lists of guards count.</summary>
public sealed class HandoverOfferTests
{
    [Fact]
    public async Task Nodes_that_take_turns_cause_no_further_stores()
    {
        await using var us = await StartAsync("us");
        var local = new LocalSite(us.Consensus, us.Store, new(), us.Time, static (_, _) => null);
        await StoreAsync(at: 10, ListOf("pay", 9), relayed: 1);

        var settled = await StoreAsync(at: 11, ListOf("pay", 7), relayed: 2);

        var stored = Handover.Of(settled);
        Assert.Equal((9L, 2L), (stored.Own.AsOf.Revision, stored.Relayed[0].AsOf.Revision));
        Assert.Equal(settled.Revision, (await StoreAsync(at: 11, ListOf("pay", 9), relayed: 2)).Revision);
        Assert.Equal(settled.Revision, (await StoreAsync(at: 10, ListOf("pay", 8), relayed: 1)).Revision);
        Assert.Equal(settled.Revision, (await StoreAsync(at: 12, ListOf("pay", 7), relayed: 2)).Revision);
        var restored = await StoreAsync(at: 3, ListOf("new", 3, history: 2), relayed: 2);
        Assert.Equal("new", Assert.Single(Handover.Of(restored).Guards).Lock);

        async Task<Row> StoreAsync(long at, GuardList own, long relayed)
        {
            var offer = new Handover { Own = own, Relayed = [ListOf("far", relayed) with { Site = "ap", Hops = 1 }] };
            var head = new PageHead(new OwnSite("eu", Convert.ToUInt64(own.History, 16)), "", at, at, at, 0, [])
            {
                Offer = Encoding.UTF8.GetString(offer.ToJson()),
            };
            await ReceivedOffers.StoreAsync(
                local,
                new SiteRow([], 0, []) { Name = "eu" },
                head,
                CancellationToken.None
            );
            return us.RowsOf(SystemTables.Sites).Single(static row => row.Key.Span.SequenceEqual("$offer/eu"u8));
        }
    }

    [Fact]
    public async Task Offer_names_its_history_and_ignores_unshared_tables()
    {
        await using var eu = await StartAsync("eu");
        var offers = new HandoverOffers(new LocalSite(eu.Consensus, eu.Store, new(), eu.Time, static (_, _) => null));
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us","ap"]}""");
        var first = offers.To("us");

        await eu.WriteAsync("PUT", "/v1/tables/local", "{}");

        Assert.Equal(first, offers.To("us"));
        await eu.WriteAsync("PUT", "/v1/tables/shared", """{"sites":["eu","us"]}""");
        Assert.True(Read(offers.To("us")).AsOf.Revision > Read(first).AsOf.Revision);
        using var rows = eu.Store.Read();
        Assert.Equal(OwnSite.Read(rows)!.Id, Convert.ToUInt64(Read(first).History, 16));

        static GuardList Read(string? offer) => Handover.Read(Encoding.UTF8.GetBytes(offer!)).Own;
    }

    [Fact]
    public void List_replaces_only_lists_of_its_own_history()
    {
        var lists = GuardList.Newest([
            ListOf("ahead", 900),
            ListOf("dropped", 4, history: 2),
            ListOf("new", 5, history: 2),
        ]);

        Assert.Equal(["ahead", "new"], lists.SelectMany(static list => list.Guards).Select(static one => one.Lock));
    }

    [Fact]
    public void Relayed_list_replaces_a_former_history_unless_that_is_disputed()
    {
        var (old, restored) = (ListOf("old", 900), ListOf("new", 5, history: 2));
        var offer = new Handover { Relayed = [restored with { Replaces = [old.History!] }] };
        var relayed = Handover.Read(offer.ToJson()).Relayed[0];

        Assert.Equal(restored.History, Assert.Single(GuardList.Newest([old, relayed])).History);
        Assert.Equal(2, GuardList.Newest([old with { Replaces = [restored.History!] }, relayed]).Count);
        Assert.Equal(2, GuardList.Newest([old, relayed with { Tables = [] }]).Count);
    }

    private static GuardList ListOf(string name, long at, int history = 1) =>
        new()
        {
            History = $"{history:x16}",
            AsOf = (at, at),
            Tables = ["t"],
            Guards = [new(name, new("t", name))],
        };
}
