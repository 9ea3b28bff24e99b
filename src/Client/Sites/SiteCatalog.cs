using System.Net;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>The clusters that share tables with this one: <c>/v1/sites</c>. It takes a token of an administrator.</summary>
public sealed class SiteCatalog
{
    private const string Path = "/v1/sites";

    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;

    internal SiteCatalog(Dispatcher dispatcher, Requests requests) => (_dispatcher, _requests) = (dispatcher, requests);

    /// <summary>Lists them, as the leader knows them.</summary>
    /// <param name="cancellation">Gives up.</param>
    public async Task<SiteList> ListAsync(CancellationToken cancellation = default) => Requests.Body(
        await _dispatcher.SendAsync(_requests.Read("site.list", Path, ReadOptions.Default), cancellation), ClientJson.Default.SiteList);

    /// <summary>Gives this cluster the name by which others know it.</summary>
    /// <remarks>A restored site talks to the other sites only after this.</remarks>
    /// <param name="name">The name: 1 to 64 letters, digits, <c>-</c>, <c>_</c> or <c>.</c>.</param>
    /// <param name="cancellation">Gives up.</param>
    public Task NameAsync(string name, CancellationToken cancellation = default) =>
        PutAsync(name, JsonSerializer.SerializeToUtf8Bytes(new SiteBody(Own: true), ClientJson.Default.SiteBody), cancellation);

    /// <summary>Says where another cluster is: its changes to shared tables come here from then on.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="urls">The HTTP APIs of its nodes.</param>
    /// <param name="cancellation">Gives up.</param>
    public Task AddAsync(string name, IEnumerable<Uri> urls, CancellationToken cancellation = default) => PutAsync(
        name,
        JsonSerializer.SerializeToUtf8Bytes(new SiteBody([.. urls.Select(static url => url.GetLeftPart(UriPartial.Authority))]), ClientJson.Default.SiteBody),
        cancellation);

    /// <summary>
    /// Has this cluster and another one compare their shared rows, and repair them. It does not wait for that.
    /// </summary>
    /// <param name="name">The other one's name.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <returns>The round. It has ended when <see cref="SiteInfo.Comparison"/> shows it, or a later one, for both
    /// sites.</returns>
    /// <exception cref="RaftClusterException">There is no such site, or the leader's version can't compare.</exception>
    public async Task<long> CompareAsync(string name, CancellationToken cancellation = default)
    {
        var call = new Call(HttpMethod.Post, $"{Path}/{KeyPath.Encode(name)}/compare")
        {
            Name = "site.compare",
            PrefersLeader = true,
            IsRepeatable = true,
        };
        var answer = await _dispatcher.SendAsync(call, cancellation);
        return answer.Status is HttpStatusCode.NotFound
            ? throw new RaftClusterException(answer.Failure, endpoint: null)
            : Requests.Body(answer, ClientJson.Default.SiteList).Items.First(
                site => site.Name == name).Comparison!.Round;
    }

    /// <summary>Ends the link to another cluster. What came from there stays.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <returns>Whether there was one.</returns>
    public async Task<bool> RemoveAsync(string name, CancellationToken cancellation = default)
    {
        var answer = await _dispatcher.SendAsync(
            _requests.Write("site.remove", HttpMethod.Delete, $"{Path}/{KeyPath.Encode(name)}", default, WriteOptions.Default), cancellation);
        return answer.Status is not HttpStatusCode.NotFound;
    }

    /// <summary>Has another cluster write the rows of a shared table whose keys begin so.</summary>
    /// <remarks>
    /// The cluster that writes them gives them away, so ask that one. The new one begins when it has all that was written before: until then
    /// such writes are refused, and nothing is done.
    /// </remarks>
    /// <param name="table">The table, whose rule is <see cref="ConflictRule.Home"/>.</param>
    /// <param name="prefix">How the keys begin; empty for all that no other beginning names.</param>
    /// <param name="site">The cluster that is to write them.</param>
    /// <param name="force">Takes them from a cluster that is lost for good. What it still writes comes into conflict.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <exception cref="RaftClusterException">There is no such table, or another cluster must give the rows away.</exception>
    public Task MoveHomeAsync(string table, string prefix, string site, bool force = false, CancellationToken cancellation = default) => ChangeAsync(
        table,
        found => found with { Home = new Dictionary<string, string>(found.Home ?? new Dictionary<string, string>(), StringComparer.Ordinal) { [prefix] = site } },
        force,
        cancellation);

    /// <summary>Lets a table join that of the other sites, although the link waits for a decision.</summary>
    /// <remarks>Rows from an earlier sharing then merge, also those that another site has deleted since.</remarks>
    /// <param name="table">The table.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <exception cref="RaftClusterException">The table does not wait, or its sums would count twice.</exception>
    public async Task JoinAsync(string table, CancellationToken cancellation = default)
    {
        var own = (await ListAsync(cancellation)).Name ?? throw new RaftClusterException(
            new Problem { Code = "conflict", Title = "This cluster is no site.", Outcome = Outcome.NotApplied },
            endpoint: null);
        var body = JsonSerializer.SerializeToUtf8Bytes(new SiteBody(Join: table), ClientJson.Default.SiteBody);
        await PutAsync(own, body, cancellation);
    }

    /// <summary>Takes this cluster out of a table's sharing. Every site keeps its rows.</summary>
    /// <param name="table">The table.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <exception cref="RaftClusterException">There is no such table.</exception>
    public Task UnshareAsync(string table, CancellationToken cancellation = default) =>
        UnshareAsync(table, force: false, cancellation);

    /// <summary>The same, also if this cluster is a home. The table's owner then takes its rows.</summary>
    /// <param name="table">The table.</param>
    /// <param name="force">Whether to leave though rows are written here.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <exception cref="RaftClusterException">There is no such table.</exception>
    public Task UnshareAsync(string table, bool force, CancellationToken cancellation = default) =>
        ChangeAsync(table, Unshared, force, cancellation);

    /// <summary>Takes a cluster that is lost for good out of all tables, and ends the link. This one writes the rows whose home it was.</summary>
    /// <remarks>Ask one of the remaining sites. The others follow its definitions, and only have to end their links.</remarks>
    /// <param name="name">Its name.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <returns>Whether a link or a table knew it.</returns>
    public async Task<bool> RemoveLostAsync(string name, CancellationToken cancellation = default)
    {
        var own = (await ListAsync(cancellation)).Name;
        var tables = await new TableCatalog(_dispatcher, _requests).ListAsync(new ReadOptions { Consistency = Consistency.Linearizable }, cancellation);
        var shared = tables.Where(table => name != own && table.Sites?.Contains(name) == true).ToList();
        foreach (var table in shared)
        {
            await ChangeAsync(table.Name!, Without, force: true, cancellation);
        }

        return await RemoveAsync(name, cancellation) || shared.Count > 0;

        TableDefinition Without(TableDefinition found) => found.Sites?.Where(site => site != name).ToList() is { Count: > 1 } rest
            ? found with { Sites = rest, Home = found.Home?.ToDictionary(static home => home.Key, home => home.Value == name ? own! : home.Value, StringComparer.Ordinal) }
            : Unshared(found);
    }

    private static TableDefinition Unshared(TableDefinition found) => found.Sites is null ? found : found with
    {
        Sites = [],
        Conflicts = null,
        Home = null,
        Columns = found.Columns is { } columns ? [.. columns.Select(static column => column with { Merge = null })] : null,
    };

    private async Task ChangeAsync(string table, Func<TableDefinition, TableDefinition> change, bool force, CancellationToken cancellation)
    {
        var tables = new TableCatalog(_dispatcher, _requests);
        DefineResult result;
        do
        {
            var found = await tables.GetAsync(table, new ReadOptions { Consistency = Consistency.Linearizable }, cancellation)
                ?? throw new RaftClusterException(new Problem { Code = "table-absent", Title = $"There is no table {table}.", Outcome = Outcome.NotApplied }, endpoint: null);
            var unchanged = new WriteOptions { When = found.Revision is { } revision ? Precondition.AtRevision(revision) : Precondition.Absent };
            var changed = change(found);
            try
            {
                result = await tables.ReplaceAsync(table, changed, unchanged, force, cancellation);
            }
            catch (RaftClusterException refused) when (changed.Sites is [] && refused.Code == "malformed")
            {
                // A node of 0.2.0 ends a sharing when the definition has no sites.
                result = await tables.ReplaceAsync(
                    table, changed with { Sites = null }, unchanged, force, cancellation);
            }
        }
        while (result is DefineResult.Refused);
    }

    private async Task PutAsync(string name, byte[] body, CancellationToken cancellation) => _ = await _dispatcher.SendAsync(
        _requests.Write("site.put", HttpMethod.Put, $"{Path}/{KeyPath.Encode(name)}", body, WriteOptions.Default with { ContentType = "application/json" }),
        cancellation);
}

internal sealed record SiteBody(IReadOnlyList<string>? Urls = null, bool? Own = null, string? Join = null);
