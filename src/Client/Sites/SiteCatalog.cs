using System.Net;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// Manages sites, the clusters that share tables with this one (<c>/v1/sites</c>). Requires an administrator's token.
/// <para>
/// A link is the connection over which this site pulls another site's changes. Some shared tables let only one site
/// write each key prefix, and that site is the prefix's home.
/// </para>
/// </summary>
public sealed class SiteCatalog
{
    private const string Path = "/v1/sites";

    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;

    internal SiteCatalog(Dispatcher dispatcher, Requests requests)
    {
        _dispatcher = dispatcher;
        _requests = requests;
    }

    /// <summary>Lists the sites, as the leader knows them.</summary>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<SiteList> ListAsync(CancellationToken cancellation = default) =>
        Requests.Body(
            await _dispatcher.SendAsync(_requests.Read("site.list", Path, ReadOptions.Default), cancellation),
            ClientJson.Default.SiteList
        );

    /// <summary>Sets this cluster's site name, by which other sites refer to it.</summary>
    /// <remarks>A restored site talks to the other sites only after this.</remarks>
    /// <param name="name">The name: 1 to 64 letters, digits, <c>-</c>, <c>_</c> or <c>.</c>.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public Task NameAsync(string name, CancellationToken cancellation = default) =>
        PutAsync(
            name,
            JsonSerializer.SerializeToUtf8Bytes(new SiteBody(Own: true), ClientJson.Default.SiteBody),
            cancellation
        );

    /// <summary>Links another site. Its changes to shared tables are replicated here from then on.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="urls">The HTTP APIs of its nodes.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public Task AddAsync(string name, IEnumerable<Uri> urls, CancellationToken cancellation = default) =>
        PutAsync(
            name,
            JsonSerializer.SerializeToUtf8Bytes(
                new SiteBody([.. urls.Select(static url => url.GetLeftPart(UriPartial.Authority))]),
                ClientJson.Default.SiteBody
            ),
            cancellation
        );

    /// <summary>
    /// Starts a comparison and repair of the rows shared with another site, without waiting for it to finish.
    /// </summary>
    /// <param name="name">The other site's name.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>
    /// The comparison's number. It has ended when <see cref="SiteInfo.Comparison"/> shows this number, or a higher one,
    /// for both sites.
    /// </returns>
    /// <exception cref="RaftClusterException">There is no such site, or the leader's version can't compare.</exception>
    public async Task<long> CompareAsync(string name, CancellationToken cancellation = default)
    {
        var call = new Call(HttpMethod.Post, $"{Path}/{KeyPath.Encode(name)}/compare")
        {
            Name = "site.compare",
            PrefersLeader = true,
            IsRepeatable = true,
        };
        var response = await _dispatcher.SendAsync(call, cancellation);
        return response.Status is HttpStatusCode.NotFound
            ? throw new RaftClusterException(response.Failure, endpoint: null)
            : Requests
                .Body(response, ClientJson.Default.SiteList)
                .Items.First(site => site.Name == name)
                .Comparison!.Round;
    }

    /// <summary>Lets this site write the rows whose home it is, although it can't reach all other sites.</summary>
    /// <remarks>
    /// After a restart of all its nodes, a site waits for the others. This ends that wait in all tables, and moves no
    /// home. If another site has taken over, or has writes that this one has lost, a key can be granted twice.
    /// </remarks>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">This cluster has no site name.</exception>
    public async Task ResumeAsync(CancellationToken cancellation = default)
    {
        var call = new Call(HttpMethod.Post, $"{Path}/{KeyPath.Encode(await OwnNameAsync(cancellation))}/resume")
        {
            Name = "site.resume",
            PrefersLeader = true,
            IsRepeatable = true,
        };
        var response = await _dispatcher.SendAsync(call, cancellation);
        if (response.Status is HttpStatusCode.NotFound)
        {
            throw new RaftClusterException(response.Failure, endpoint: null);
        }
    }

    /// <summary>Makes another site a standby, and moves its homes and definitions to this one.</summary>
    /// <remarks>
    /// The call does not wait, and may be repeated. This site serves once <see cref="SiteList.Failovers"/> shows the
    /// phase <c>standby</c>.
    /// </remarks>
    /// <param name="name">The other site's name.</param>
    /// <param name="force">Takes over without that site's last writes, because it can't be reached.</param>
    /// <param name="cancellation">Cancels the call, but not the failover.</param>
    /// <exception cref="RaftClusterException">There is no such site, or its link does not work.</exception>
    public Task FailOverAsync(string name, bool force = false, CancellationToken cancellation = default) =>
        PostAsync("site.failover", $"{KeyPath.Encode(name)}/failover{(force ? "?force=true" : "")}", cancellation);

    /// <summary>Gives a standby its homes and definitions back, once it has caught up.</summary>
    /// <remarks>
    /// The call does not wait, and may be repeated. That site serves once it has left <see cref="SiteList.Failovers"/>.
    /// </remarks>
    /// <param name="name">The standby's name.</param>
    /// <param name="cancellation">Cancels the call, but not the failback.</param>
    /// <exception cref="RaftClusterException">The site has not failed over.</exception>
    public Task FailBackAsync(string name, CancellationToken cancellation = default) =>
        PostAsync("site.failback", $"{KeyPath.Encode(name)}/failback", cancellation);

    /// <summary>Removes the link to another site. Rows replicated from it remain.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>Whether the link existed.</returns>
    public async Task<bool> RemoveAsync(string name, CancellationToken cancellation = default)
    {
        var response = await _dispatcher.SendAsync(
            _requests.Write(
                "site.remove",
                HttpMethod.Delete,
                $"{Path}/{KeyPath.Encode(name)}",
                body: default,
                WriteOptions.Default
            ),
            cancellation
        );
        return response.Status is not HttpStatusCode.NotFound;
    }

    /// <summary>Moves the home of a key prefix of a shared table to another site.</summary>
    /// <remarks>
    /// Call this at the current home site. The new home starts accepting writes once it has replicated all earlier
    /// ones. Until then such writes are rejected without effect.
    /// </remarks>
    /// <param name="table">The table, whose rule is <see cref="ConflictRule.Home"/>.</param>
    /// <param name="prefix">The key prefix; empty for all keys that no other prefix covers.</param>
    /// <param name="site">The new home site.</param>
    /// <param name="force">
    /// Takes the rows over from a site that is permanently lost. Anything that site still writes causes conflicts.
    /// </param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">
    /// The table does not exist, another site is the current home, or the new one lacks a lock's guard of the rows.
    /// </exception>
    public Task MoveHomeAsync(
        string table,
        string prefix,
        string site,
        bool force = false,
        CancellationToken cancellation = default
    ) =>
        ChangeAsync(
            table,
            found =>
                found with
                {
                    Home = new Dictionary<string, string>(
                        found.Home ?? new Dictionary<string, string>(),
                        StringComparer.Ordinal
                    )
                    {
                        [prefix] = site,
                    },
                },
            force,
            cancellation
        );

    /// <summary>
    /// Confirms that a table should be merged with the other sites' table of the same name. A link waits for this
    /// decision if the merge could bring deleted rows back, as after one site has stopped sharing the table.
    /// </summary>
    /// <remarks>Rows from an earlier sharing then merge, also those that another site has deleted since.</remarks>
    /// <param name="table">The table.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">The table is not waiting, or its sums would be counted twice.</exception>
    public async Task JoinAsync(string table, CancellationToken cancellation = default)
    {
        var body = JsonSerializer.SerializeToUtf8Bytes(new SiteBody(Join: table), ClientJson.Default.SiteBody);
        await PutAsync(await OwnNameAsync(cancellation), body, cancellation);
    }

    /// <summary>Takes this cluster out of a table's sharing. Every site keeps its rows.</summary>
    /// <param name="table">The table.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">There is no such table.</exception>
    public Task UnshareAsync(string table, CancellationToken cancellation = default) =>
        UnshareAsync(table, force: false, cancellation);

    /// <summary>
    /// Stops sharing a table, optionally even if this site is a home. The table's owner, the first of its sites, then
    /// becomes the home of those rows.
    /// </summary>
    /// <param name="table">The table.</param>
    /// <param name="force">Whether to leave even if this site is a home.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">There is no such table.</exception>
    public Task UnshareAsync(string table, bool force, CancellationToken cancellation = default) =>
        ChangeAsync(table, Unshared, force, cancellation);

    /// <summary>
    /// Removes a permanently lost site from all tables, and removes its link. This site becomes the home of the lost
    /// site's rows.
    /// </summary>
    /// <remarks>
    /// Call this at one of the remaining sites. The others adopt its definitions, and only have to remove their links.
    /// </remarks>
    /// <param name="name">Its name.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>Whether any link or table referred to the site.</returns>
    public async Task<bool> RemoveLostAsync(string name, CancellationToken cancellation = default)
    {
        var localSite = (await ListAsync(cancellation)).Name;
        var tables = await new TableCatalog(_dispatcher, _requests).ListAsync(
            new ReadOptions { Consistency = Consistency.Linearizable },
            cancellation
        );
        var shared = tables.Where(table => name != localSite && table.Sites?.Contains(name) == true).ToList();

        // A node may reject the move of a home, which must not leave the removal half done.
        foreach (var table in shared.Skip(1).Where(table => table.Home?.Values.Contains(name) == true))
        {
            await ChangeAsync(table.Name!, Without, force: true, onlyChecks: true, cancellation);
        }

        foreach (var table in shared)
        {
            await ChangeAsync(table.Name!, Without, force: true, cancellation);
        }

        return await RemoveAsync(name, cancellation) || shared.Count > 0;

        // A table stays shared only if at least two sites remain.
        TableDefinition Without(TableDefinition found) =>
            found.Sites?.Where(site => site != name).ToList() is { Count: > 1 } rest
                ? found with
                {
                    Sites = rest,
                    Home = found.Home?.ToDictionary(
                        static home => home.Key,
                        home => home.Value == name ? localSite! : home.Value,
                        StringComparer.Ordinal
                    ),
                }
                : Unshared(found);
    }

    /// <summary>
    /// Returns the definition that stops sharing a table: it has an empty list of sites, and none of the settings that
    /// only a shared table has. A table that is no longer shared gets the empty list too, which confirms that this was
    /// intended. The exception is kv, whose definition accepts no list.
    /// </summary>
    private static TableDefinition Unshared(TableDefinition found) =>
        found.Sites is null
            ? found with
            {
                Sites = found.Name == "kv" ? null : [],
            }
            : found with
            {
                Sites = [],
                Conflicts = null,
                Home = null,
                Columns = found.Columns is { } columns
                    ? [.. columns.Select(static column => column with { Merge = null })]
                    : null,
            };

    private Task ChangeAsync(
        string table,
        Func<TableDefinition, TableDefinition> change,
        bool force,
        CancellationToken cancellation
    ) => ChangeAsync(table, change, force, onlyChecks: false, cancellation);

    /// <summary>
    /// Reads a table's definition, changes it, and writes it back. If another client has changed it in between, the
    /// write is rejected (<c>Refused</c>), and this starts again. With <c>onlyChecks</c>, the write names an outdated
    /// revision. Nodes check the sharing before the precondition, so it throws like a real one, but changes nothing.
    /// </summary>
    private async Task ChangeAsync(
        string table,
        Func<TableDefinition, TableDefinition> change,
        bool force,
        bool onlyChecks,
        CancellationToken cancellation
    )
    {
        using var scope = CallScope.Begin();
        var tables = new TableCatalog(_dispatcher, _requests);
        DefineResult result;
        do
        {
            var found =
                await tables.GetAsync(table, new ReadOptions { Consistency = Consistency.Linearizable }, cancellation)
                ?? throw new RaftClusterException(
                    new Problem
                    {
                        Code = "table-absent",
                        Title = $"There is no table {table}.",
                        Outcome = Outcome.NotApplied,
                    },
                    endpoint: null
                );
            var unchanged = new WriteOptions
            {
                When = found.Revision is { } revision
                    ? Precondition.AtRevision(onlyChecks ? revision - 1 : revision)
                    : Precondition.Absent,
            };
            result = await tables.ReplaceAsync(table, change(found), unchanged, force, cancellation);
        } while (result is DefineResult.Refused && !onlyChecks);
    }

    private async Task<string> OwnNameAsync(CancellationToken cancellation) =>
        (await ListAsync(cancellation)).Name
        ?? throw new RaftClusterException(
            new Problem
            {
                Code = "conflict",
                Title = "This cluster is not a site: it has no site name.",
                Outcome = Outcome.NotApplied,
            },
            endpoint: null
        );

    private async Task PostAsync(string operation, string target, CancellationToken cancellation)
    {
        var call = _requests.Write(operation, HttpMethod.Post, $"{Path}/{target}", body: default, WriteOptions.Default);
        var response = await _dispatcher.SendAsync(call, cancellation);
        if (response.Status is HttpStatusCode.NotFound)
        {
            throw new RaftClusterException(response.Failure, endpoint: null);
        }
    }

    private async Task PutAsync(string name, byte[] body, CancellationToken cancellation) =>
        _ = await _dispatcher.SendAsync(
            _requests.Write(
                "site.put",
                HttpMethod.Put,
                $"{Path}/{KeyPath.Encode(name)}",
                body,
                WriteOptions.Default with
                {
                    ContentType = "application/json",
                }
            ),
            cancellation
        );
}

/// <summary>The body of a put of a site. One of its members is set.</summary>
/// <param name="Urls">The HTTP APIs of another site, to link it.</param>
/// <param name="Own">True to make the name in the path this cluster's site name.</param>
/// <param name="Join">A table that is to join the other sites' table.</param>
internal sealed record SiteBody(IReadOnlyList<string>? Urls = null, bool? Own = null, string? Join = null);
