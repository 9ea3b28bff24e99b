using System.Globalization;
using System.Net.Http.Headers;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Sites;

/// <summary>How a link is.</summary>
/// <param name="Heard">When the site answered last, by the steady clock; null for never.</param>
/// <param name="Behind">How many of its revisions were not looked at yet.</param>
/// <param name="Waits">Why the link waits; null when it does not.</param>
/// <param name="Reason">The same in a word.</param>
internal sealed record LinkState(long? Heard, long Behind, string? Waits, LinkReason Reason)
{
    /// <summary>When all that the site had was here, by the steady clock: its end is now while nothing is left. Null for never.</summary>
    public long? Whole { get; init; }

    /// <summary>For how long something of the site has been missing here.</summary>
    /// <param name="time">The clock.</param>
    /// <param name="begun">When the link was begun.</param>
    public TimeSpan Lag(TimeProvider time, long begun) => Waits is null && Behind == 0 ? TimeSpan.Zero : time.GetElapsedTime(Whole ?? begun);
}

/// <summary>
/// Brings what another site wrote into this cluster, on the node that leads. A row is merged, not written, so nothing goes wrong when it
/// comes twice, late, or by way of a third site.
/// </summary>
/// <param name="name">The site.</param>
/// <param name="consensus">Proposes what came.</param>
/// <param name="store">The rows.</param>
/// <param name="http">Asks the site.</param>
/// <param name="token">What it wants to be shown; null for nothing.</param>
/// <param name="time">The clock.</param>
internal sealed class SiteLink(string name, IConsensus consensus, IStateMachine store, HttpClient http, Func<string?> token, TimeProvider time)
{
    private const int MostOperations = 1000;
    private static readonly TimeSpan _wait = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _answer = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _proposal = TimeSpan.FromSeconds(10);

    /// <summary>How far another site's clock may be ahead: what it wrote would win for as long.</summary>
    private static readonly TimeSpan _mostAhead = TimeSpan.FromSeconds(60);

    /// <summary>So many revisions without anything for this site are noted, so that a later start needn't look at them again.</summary>
    private const long WorthNoting = 100_000;

    private long _next;
    private int _turn;

    private readonly long _begun = time.GetTimestamp();

    /// <summary>For how long something of the site has been missing here.</summary>
    public TimeSpan Lag => State.Lag(time, _begun);

    /// <summary>How it is.</summary>
    public LinkState State { get; private set; } = new(null, 0, "it was not asked yet", LinkReason.Starting);

    /// <summary>Runs while this node leads.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await StepAsync(stop);
            }
            catch (OperationCanceledException) when (stop.IsCancellationRequested)
            {
                return;
            }
            catch (Exception failed) when (failed is HttpRequestException or IOException or JsonException or OperationCanceledException or InvalidOperationException or InvariantException or LinkFault)
            {
                State = State with { Waits = failed is OperationCanceledException ? "it does not answer in time" : failed.Message, Reason = LinkFault.ReasonOf(failed) };
                _turn++;
                await Task.Delay(_pause, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task StepAsync(CancellationToken stop)
    {
        var (own, site) = Read();
        _next = Math.Max(_next, site.Position + 1);
        var heard = await AskAsync(own, site, $"from={_next.ToString(CultureInfo.InvariantCulture)}&wait={(State.Heard is null ? 0 : (int)_wait.TotalSeconds)}s", stop);
        Check(heard, own);
        var id = ulong.Parse(heard.Id, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
        if (site.Id is { } before && before != id)
        {
            // It was restored from a backup, and its revisions are others now: all tables are compared anew.
            _next = heard.Revision + 1;
            await ProposeAsync([[(site with { Id = id, Copied = [], Position = heard.Revision }).ToPut()]], stop);
            return;
        }

        var missing = await new HeardTables(heard, own, store, ProposeAsync).DefineAsync(stop);
        foreach (var table in heard.Tables.Keys.Where(table => !site.Copied.Contains(table)))
        {
            await CopyAsync(own, site, table, stop);
            site = site with { Copied = site.Copied.Add(table) };
            await ProposeAsync([[site.ToPut()]], stop);
        }

        if (heard.Next == 0)
        {
            // Its history does not reach back so far: all tables are compared anew.
            _next = heard.Revision + 1;
            await ProposeAsync([[(site with { Copied = [], Position = heard.Revision }).ToPut()]], stop);
            return;
        }

        var changes = heard.Transactions.Select(transaction => Merges(heard, transaction.Rows)).ToList();
        if (changes.Count > 0 || heard.Next - site.Position > WorthNoting || site.Id != id)
        {
            changes.Add([(site with { Position = heard.Next - 1, Id = id }).ToPut()]);
            await ProposeAsync(changes, stop);
        }

        if (heard.Next > heard.Revision)
        {
            await new HeardTables(heard, own, store, ProposeAsync).TakeHomesAsync(stop);
        }

        _next = heard.Next;
        var (now, behind) = (time.GetTimestamp(), Math.Max(0, heard.Revision - heard.Next + 1));
        State = new LinkState(now, behind, missing, LinkReason.Definition) { Whole = behind == 0 && missing is null ? now : State.Whole };
    }

    private async Task CopyAsync(OwnSite own, SiteRow site, string table, CancellationToken stop)
    {
        await CopyAsync(own, site, table, "", stop);
        await CopyAsync(own, site, table, "&removed=true", stop);
    }

    private async Task CopyAsync(OwnSite own, SiteRow site, string table, string which, CancellationToken stop)
    {
        string? after = "";
        do
        {
            var page = await AskAsync(own, site, $"copy={Uri.EscapeDataString(table)}&after={Uri.EscapeDataString(after)}{which}", stop);
            await ProposeAsync([.. page.Transactions.SelectMany(static all => all.Rows.Chunk(100)).Select(rows => Merges(page, rows))], stop);
            after = page.After;
        }
        while (after is not null);
    }

    private static List<Operation> Merges(SiteChanges heard, IEnumerable<SharedChange> rows) =>
        [.. rows.Select(row => HeardRow.Merge(row, heard.Tables.Keys))];

    private void Check(SiteChanges heard, OwnSite own)
    {
        var ahead = DateTimeOffset.UnixEpoch.AddMicroseconds(heard.Time) - time.GetUtcNow();
        if (heard.Site != name)
        {
            throw new LinkFault(LinkReason.OtherSite, $"the cluster at its address is called {heard.Site}");
        }

        if (heard.Site == own.Name || heard.Id == own.Id.ToString("x16", CultureInfo.InvariantCulture))
        {
            throw new LinkFault(LinkReason.OtherSite, "the cluster at its address is this one");
        }

        if (ahead > _mostAhead)
        {
            throw new LinkFault(LinkReason.Clock, $"its clock is {(int)ahead.TotalSeconds} s ahead: what it writes would win for as long");
        }
    }

    private (OwnSite Own, SiteRow Site) Read()
    {
        using var rows = store.Read();
        var (own, others) = SiteRow.ReadAll(rows);
        return (own ?? throw new LinkFault(LinkReason.Here, "this site has no name: 'raftctl site name NAME'"), others.First(other => other.Name == name));
    }

    private async Task<SiteChanges> AskAsync(OwnSite own, SiteRow site, string query, CancellationToken stop)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        limit.CancelAfter(_answer);
        var url = site.Urls[_turn % site.Urls.Length];
        using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(url, $"/v1/sites/{own.Name}/changes?{query}"));
        if (token() is { } secret)
        {
            request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", secret);
        }

        using var answer = await http.SendAsync(request, limit.Token);
        if (!answer.IsSuccessStatusCode)
        {
            throw new LinkFault(LinkReason.Refused, $"it refuses: {await answer.Content.ReadAsStringAsync(limit.Token)}");
        }

        await using var body = await answer.Content.ReadAsStreamAsync(limit.Token);
        return await JsonSerializer.DeserializeAsync(body, SiteJson.Default.SiteChanges, limit.Token) ?? throw new JsonException("it answers nothing");
    }

    /// <summary>Proposes operations as transactions in their order, together.</summary>
    private Task ProposeAsync(List<List<Operation>> transactions, CancellationToken stop) => ProposeAsync(
        [.. transactions.SelectMany(static operations => operations.Chunk(MostOperations)).Select(static operations => Transaction.Of(operations))], stop);

    private async Task ProposeAsync(IReadOnlyList<Transaction> transactions, CancellationToken stop)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        limit.CancelAfter(_proposal);
        var encoded = transactions.Select(static transaction => EntryCodec.EncodeTransactionOf(EntryFormats.OfLeaderless, transaction)).ToList();
        if (encoded.Count == 0)
        {
            return;
        }

        if (await consensus.AllowAsync(EntryFormats.OfLeaderless, limit.Token) is { } refused)
        {
            throw new LinkFault(LinkReason.Here, $"not all nodes here can apply it yet: {refused}");
        }

        var asked = encoded.ConvertAll(transaction => consensus.ProposeAsync(transaction, Durability.Quorum, limit.Token, held: true).AsTask());
        consensus.ProposeHeld();
        foreach (var proposal in await Task.WhenAll(asked))
        {
            if (proposal is not Proposal.Done { Outcome: Outcome.Transacted })
            {
                throw new LinkFault(LinkReason.Here, $"it could not be written here: {proposal}");
            }
        }
    }
}
