using System.Net;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// Manages the identity providers whose JWTs the cluster accepts (<c>/v1/issuers</c>). Requires an administrator's
/// token.
/// </summary>
public sealed class IssuerCatalog
{
    private const string Path = "/v1/issuers";

    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;

    internal IssuerCatalog(Dispatcher dispatcher, Requests requests)
    {
        _dispatcher = dispatcher;
        _requests = requests;
    }

    /// <summary>
    /// Defines an issuer, or replaces its definition. That succeeds even if the provider is down: see
    /// <see cref="IssuerInfo.Error"/>.
    /// </summary>
    /// <param name="name">Its name: 1 to 64 letters, digits, or characters of <c>-_.</c>.</param>
    /// <param name="definition">Its definition.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public Task<IssuerInfo> DefineAsync(
        string name,
        IssuerDefinition definition,
        CancellationToken cancellation = default
    ) =>
        DefineAsync(
            name,
            JsonSerializer.SerializeToUtf8Bytes(definition, ClientJson.Default.IssuerDefinition),
            cancellation
        );

    /// <summary>Defines an issuer by the JSON of the HTTP API, or replaces its definition.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="json">Its definition, in UTF-8.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public Task<IssuerInfo> DefineAsync(
        string name,
        ReadOnlyMemory<byte> json,
        CancellationToken cancellation = default
    ) => DefineAsync(name, json, Precondition.None, cancellation);

    /// <summary>Stores a changed copy of an issuer that was read, unless the issuer has changed since.</summary>
    /// <param name="changed">The copy, with the name and the revision that were read.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">The issuer has changed or is deleted. Read it again.</exception>
    public Task<IssuerInfo> UpdateAsync(IssuerInfo changed, CancellationToken cancellation = default)
    {
        ArgumentNullException.ThrowIfNull(changed);
        var json = JsonSerializer.SerializeToUtf8Bytes(changed, ClientJson.Default.IssuerDefinition);
        return DefineAsync(changed.Name, json, Precondition.AtRevision(changed.Revision), cancellation);
    }

    /// <summary>Replaces an issuer's definition by the JSON of the HTTP API, if a condition holds.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="json">Its definition, in UTF-8.</param>
    /// <param name="condition">That the issuer exists, or is at a revision.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">The condition does not hold.</exception>
    public async Task<IssuerInfo> DefineAsync(
        string name,
        ReadOnlyMemory<byte> json,
        Precondition condition,
        CancellationToken cancellation = default
    )
    {
        var options = WriteOptions.Default with { ContentType = "application/json", When = condition };
        var call = _requests.Write("issuer.define", HttpMethod.Put, PathOf(name), json, options);
        var response = await _dispatcher.SendAsync(call, cancellation);
        return response.Status is HttpStatusCode.OK or HttpStatusCode.Created
            ? Requests.Body(response, ClientJson.Default.IssuerInfo, Outcome.Applied)
            : throw new RaftClusterException(response.Failure, endpoint: null);
    }

    /// <summary>Reads an issuer; null if there is none of that name.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<IssuerInfo?> GetAsync(string name, CancellationToken cancellation = default) =>
        IssuerOf(
            await _dispatcher.SendAsync(_requests.Read("issuer.get", PathOf(name), ReadOptions.Default), cancellation)
        );

    /// <summary>Lists all issuers in order of name.</summary>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<IReadOnlyList<IssuerInfo>> ListAsync(CancellationToken cancellation = default)
    {
        var call = _requests.Read("issuer.list", Path, ReadOptions.Default);
        return Requests.Body(await _dispatcher.SendAsync(call, cancellation), ClientJson.Default.IssuersBody).Items
            ?? throw Requests.Malformed("a list of issuers");
    }

    /// <summary>
    /// Fetches an issuer's keys now, so that JWTs signed with a key that the provider has removed are rejected.
    /// </summary>
    /// <param name="name">Its name.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The issuer; null if there is none of that name.</returns>
    /// <exception cref="RaftClusterException">The keys can't be fetched.</exception>
    public async Task<IssuerInfo?> RefreshAsync(string name, CancellationToken cancellation = default)
    {
        var call = new Call(HttpMethod.Post, $"{PathOf(name)}/refresh")
        {
            Name = "issuer.refresh",
            Body = ReadOnlyMemory<byte>.Empty,
            PrefersLeader = true,
            IsRepeatable = true,
        };
        return IssuerOf(await _dispatcher.SendAsync(call, cancellation));
    }

    /// <summary>Deletes an issuer. From then on nodes reject its JWTs.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>Whether the issuer existed.</returns>
    public async Task<bool> DeleteAsync(string name, CancellationToken cancellation = default)
    {
        var call = _requests.Write("issuer.delete", HttpMethod.Delete, PathOf(name), default, WriteOptions.Default);
        return (await _dispatcher.SendAsync(call, cancellation)).Status is not HttpStatusCode.NotFound;
    }

    private static IssuerInfo? IssuerOf(Attempt.Responded response) =>
        response.Status is HttpStatusCode.NotFound ? null : Requests.Body(response, ClientJson.Default.IssuerInfo);

    private static string PathOf(string name) => $"{Path}/{Uri.EscapeDataString(name)}";
}

internal sealed record IssuersBody(IReadOnlyList<IssuerInfo>? Items);
