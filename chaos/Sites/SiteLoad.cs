using System.Text.Json;
using RaftCluster.Chaos.Checks.Registers;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Sites;

/// <summary>Runs the clients of all sites, and defines the tables that they write.</summary>
internal sealed class SiteLoad(
    IReadOnlyList<Site> sites,
    IReadOnlyList<Func<Random, Task>> furtherSteps,
    SiteHistory history,
    Random seeds
)
{
    /// <summary>
    /// Each transaction writes a new row into both of these tables, and adds 1 to a row of <see cref="Sums"/>.
    /// </summary>
    public const string Left = "left",
        Right = "right";

    public const string Sums = "sums";

    /// <summary>
    /// Its merged rows are deleted or expire, and are made again. A row whose key ends with <see cref="Ended"/> says
    /// so.
    /// </summary>
    public const string Lives = "lives",
        Ended = "-ended";

    /// <summary>Its rows are written at the first site.</summary>
    public const string Home = "home";

    /// <summary>The harness writes its rows, to see how far a link has come. So do the users.</summary>
    public const string Marks = "marks";

    /// <summary>One in this many transactions also puts its id into a map.</summary>
    public const int MarkEach = 25;

    private const int StepsOfRegister = 24;

    private readonly List<(string Table, string Key)> _toDelete = [];
    private int _steps;
    private int _duels;

    /// <summary>The tables whose rows several sites write at once. Each has the name of its strategy.</summary>
    public static IReadOnlyList<string> Contested { get; } = ["newest", "record", "prompt"];

    /// <summary>The tables in which each write has a value of its own, so that each version can be traced.</summary>
    public static IReadOnlyList<string> Traced { get; } = [.. Contested, "merge"];

    public static IReadOnlyList<string> Tables { get; } = [.. Traced, Left, Right, Sums, Lives, Home, Marks];

    /// <summary>The multiplier for the clients' pauses.</summary>
    public int Rest { get; init; } = 1;

    /// <summary>Creates the tables at the first site.</summary>
    public static async Task DefineAsync(IReadOnlyList<Site> sites)
    {
        foreach (var table in Tables)
        {
            _ = await sites[0].InsistAsync("PUT", $"/v1/tables/{table}", Definition(table, sites));
        }

        foreach (var key in (string[])["count", "marks"])
        {
            _ = await sites[0].InsistAsync("PUT", $"/v1/tables/{Sums}/rows/{key}", """{"v":0,"marks":{}}""");
        }
    }

    /// <summary>A table's definition.</summary>
    public static string Definition(string table, IReadOnlyList<Site> sites)
    {
        var rule = table switch
        {
            Left or Right or Marks => "\"newest\"",
            Sums =>
                """ "merge","columns":[{"name":"v","type":"number","merge":"sum"},{"name":"marks","type":"object","merge":"map"}]""",
            Lives =>
                """ "merge","columns":[{"name":"v","type":"number","merge":"sum"},{"name":"notes","type":"object","merge":"map"}]""",
            Home => $$""" "home","home":{"":"{{sites[0].Name}}"}""",
            _ => $"\"{table}\"",
        };
        return $$"""{"sites":["{{string.Join("\",\"", sites.Select(static site => site.Name))}}"],"conflicts":{{rule}}}""";
    }

    /// <summary>The id in the value of a row or a version; 0 for a delete.</summary>
    public static int IdOf(JsonElement item) =>
        item.GetProperty("value") is { ValueKind: JsonValueKind.Object } value ? value.GetProperty("v").GetInt32() : 0;

    /// <summary>Runs the clients while something is done to the sites.</summary>
    public async Task DuringAsync(Func<Task> act, bool usesHome)
    {
        using var end = new CancellationTokenSource();
        List<Task> clients =
        [
            .. Contested
                .Append(Contested[0])
                .Select(table => RepeatAsync(chance => DuelAsync(table, chance), end.Token)),
            RepeatAsync(PutOrDeleteAsync, end.Token),
            .. sites.Select(site => RepeatAsync(chance => TransactAsync(site, chance), end.Token)),
            .. sites.Select(site => RepeatAsync(chance => LiveAsync(site, chance), end.Token)),
            .. sites.Where(_ => usesHome).Select(site => RepeatAsync(chance => UseHomeAsync(site, chance), end.Token)),
            .. furtherSteps.Select(step => RepeatAsync(step, end.Token)),
        ];
        try
        {
            await act();
        }
        finally
        {
            await end.CancelAsync();
            await Task.WhenAll(clients);
        }
    }

    private async Task RepeatAsync(Func<Random, Task> step, CancellationToken end)
    {
        for (
            var chance = new Random(seeds.Next());
            !end.IsCancellationRequested;
            await Until.PassedAsync(TimeSpan.FromMilliseconds(Rest * chance.Next(10, 90)), end)
        )
        {
            await step(chance);
        }
    }

    /// <summary>
    /// Some sites write one row at the same moment, a few times. Most rows are left alone then, so no later write hides
    /// a wrong result.
    /// </summary>
    private async Task DuelAsync(string table, Random chance)
    {
        var duel = chance.Next(3) == 0 ? chance.Next(Volatile.Read(ref _duels) + 1) : Interlocked.Increment(ref _duels);
        var key = $"{duel / Contested.Count}";
        for (var rounds = chance.Next(1, 4); rounds > 0; rounds--)
        {
            await Task.WhenAll(
                sites
                    .Where(_ => chance.Next(2) == 0)
                    .Select(site => ReplaceAsync(site, table, key, chance.Next(4) == 0, chance.Next(4) == 0))
            );
            await Task.Delay(chance.Next(80));
        }
    }

    /// <summary>
    /// Replaces exactly the versions that it has read: by their context, or under the condition that nothing came
    /// since.
    /// </summary>
    private async Task ReplaceAsync(Site site, string table, string key, bool removes, bool resolves)
    {
        var (path, life) = ($"/v1/tables/{table}/rows/{key}", site.Life);
        if (await site.SendAsync("GET", $"{path}?conflicts=true") is not { IsRead: true } read || site.Life != life)
        {
            return;
        }

        List<int> versions =
            read.Fate == Fate.Done ? [.. read.Json.GetProperty("versions").EnumerateArray().Select(IdOf)] : [];
        resolves = versions.Count > 0 && (resolves || (table == "prompt" && versions.Count > 1));
        // No condition notices a version that stands beside a delete, and in record a plain write replaces it.
        var id = removes && table != "record" && versions is [> 0, ..] ? 0 : history.NewId();
        var begin = history.Now;
        var written = await site.SendAsync(
            id == 0 ? "DELETE" : "PUT",
            path,
            id == 0 ? null : $$"""{"v":{{id}}}""",
            resolves ? ("Raft-Resolve", read.Json.GetProperty("context").GetString()!) : read.Unchanged
        );
        history.Add(new SiteWrite(id, site.Name, table, key, versions, written.Fate, begin));
    }

    /// <summary>
    /// Puts a new row, or deletes one of any age at any site. No client writes it again, so old backups and folders
    /// have rows that must not return.
    /// </summary>
    private async Task PutOrDeleteAsync(Random chance)
    {
        var site = sites[chance.Next(sites.Count)];
        if (_toDelete.Count == 0 || chance.Next(5) < 3)
        {
            var (table, id, begin) = (Traced[chance.Next(Traced.Count)], history.NewId(), history.Now);
            var key = $"once-{id}";
            var put = await site.SendAsync("PUT", $"/v1/tables/{table}/rows/{key}", $$"""{"v":{{id}}}""");
            history.Add(new SiteWrite(id, site.Name, table, key, [], put.Fate, begin));
            _toDelete.Add((table, key));
            return;
        }

        var row = _toDelete[chance.Next(_toDelete.Count)];
        var (path, life) = ($"/v1/tables/{row.Table}/rows/{row.Key}", site.Life);
        if (await site.SendAsync("GET", path) is { Fate: Fate.Done } read && site.Life == life)
        {
            _ = _toDelete.Remove(row);
            var begin = history.Now;
            var deleted = await site.SendAsync("DELETE", path, null, read.Unchanged);
            int[] versions = [read.Json.GetProperty("v").GetInt32()];
            history.Add(new SiteWrite(0, site.Name, row.Table, row.Key, versions, deleted.Fate, begin));
        }
    }

    /// <summary>
    /// Reads the latest transactions of its own site and of any one, and writes a transaction that follows from them.
    /// </summary>
    private async Task TransactAsync(Site site, Random chance)
    {
        var (causes, life) = (new List<int>(), site.Life);
        foreach (var writer in new[] { site, sites[chance.Next(sites.Count)] }.Distinct())
        {
            if (
                await site.SendAsync("GET", $"/v1/tables/{Left}/rows?prefix={writer.Name}-&order=desc&limit=1")
                    is not { Fate: Fate.Done } read
                || site.Life != life
            )
            {
                return;
            }

            causes.AddRange(read.Json.GetProperty("items").EnumerateArray().Select(IdOf));
        }

        var (id, begin) = (history.NewId(), history.Now);
        var key = $"{site.Name}-{id:d9}";
        var mark =
            id % MarkEach != 0
                ? ""
                : $$$$""",{"op":"patch","table":"{{{{Sums}}}}","key":"marks","value":{"marks":{"{{{{id}}}}":1}}}""";
        var written = await site.SendAsync(
            "POST",
            "/v1/txn",
            $$$"""
            {"then":[{"op":"put","table":"{{{Left}}}","key":"{{{key}}}","value":{"v":{{{id}}}}},{"op":"put","table":"{{{Right}}}","key":"{{{key}}}","value":{"v":{{{id}}}}},
            {"op":"add","table":"{{{Sums}}}","key":"count","column":"v"}{{{mark}}}]}
            """
        );
        history.Add(new SiteWrite(id, site.Name, Left, key, causes, written.Fate, begin));
    }

    /// <summary>
    /// Creates a merged row with 10, and deletes it or lets it expire. Then each site that has seen it disappear puts
    /// 1, all at once. Alternatively, some sites patch a row that expires or is on a client's lease, and none recreates
    /// it.
    /// </summary>
    private async Task LiveAsync(Site site, Random chance)
    {
        var (key, kind) = ($"{history.NewId()}", chance.Next(4));
        var (path, ttl) = ($"/v1/tables/{Lives}/rows/{key}", kind == 0 ? "" : ""","ttl":"500ms" """);
        var life = site.Life;
        if (kind == 3)
        {
            if (await site.SendAsync("POST", "/v1/leases", """{"ttl":"1s"}""") is not { Fate: Fate.Done } granted)
            {
                return;
            }

            ttl = $",\"lease\":{granted.Json.GetProperty("id").GetRawText()}";
        }

        var put = $$"""{"op":"put","table":"{{Lives}}","key":"{{key}}","value":{"v":10,"notes":{} }{{ttl}}}""";
        var mark = $$"""{"op":"put","table":"{{Lives}}","key":"{{key}}{{Ended}}","value":{"v":0,"notes":{} } }""";
        if (
            (
                await site.SendAsync(
                    "POST",
                    "/v1/txn",
                    kind == 0 ? $$"""{"then":[{{put}}]}""" : $$"""{"then":[{{put}},{{mark}}]}"""
                )
            ).Fate != Fate.Done
        )
        {
            return;
        }

        await Task.Delay(chance.Next(200));
        if (kind == 0 && site.Life == life)
        {
            _ = await site.SendAsync(
                "POST",
                "/v1/txn",
                $$"""{"then":[{"op":"delete","table":"{{Lives}}","key":"{{key}}"},{{mark}}]}"""
            );
        }

        await Task.Delay(kind == 1 ? 800 : 100);
        await Task.WhenAll(sites.Select(other => kind >= 2 ? PatchAsync(other) : MakeAnewAsync(other)));

        Task PatchAsync(Site other) =>
            other.SendAsync(
                "POST",
                "/v1/txn",
                $$"""{"then":[{"op":"patch","table":"{{Lives}}","key":"{{key}}","value":{"notes":{"{{other.Name}}":1} } }]}"""
            );

        async Task MakeAnewAsync(Site other)
        {
            var (begin, lived) = (history.Now, other.Life);
            if ((await other.SendAsync("GET", path + Ended)).Fate == Fate.Done && other.Life == lived)
            {
                var written = await other.SendAsync("PUT", path, """{"v":1,"notes":{}}""", ("If-None-Match", "*"));
                history.Add(new SiteWrite(1, other.Name, Lives, key, [], written.Fate, begin));
            }
        }
    }

    /// <summary>Reads a row at its home, writes it, or swaps the value that its own site shows.</summary>
    private async Task UseHomeAsync(Site site, Random chance)
    {
        var (key, life) = ($"{Interlocked.Increment(ref _steps) / StepsOfRegister}", site.Life);
        var (path, begin, kind) = (
            $"/v1/tables/{Home}/rows/{key}",
            history.Now,
            chance.GetItems([StepKind.Read, StepKind.Write, StepKind.Swap], 1)[0]
        );
        if (
            await site.SendAsync("GET", path, null, ("Raft-Site", kind == StepKind.Read ? "home" : "here"))
                is not { IsRead: true } read
            || site.Life != life
        )
        {
            return;
        }

        var (before, id) = (read.Fate == Fate.Done ? read.Json.GetProperty("v").GetInt32() : 0, history.NewId());
        var fate =
            kind == StepKind.Read
                ? Fate.Done
                : (
                    await site.SendAsync(
                        "PUT",
                        path,
                        $$"""{"v":{{id}}}""",
                        kind == StepKind.Swap ? [read.Unchanged] : []
                    )
                ).Fate;
        if (fate != Fate.Refused)
        {
            history.Steps.Enqueue(
                (key, new RegisterStep(kind, before, id, begin, fate == Fate.Done ? history.Now : long.MaxValue))
            );
        }
    }
}
