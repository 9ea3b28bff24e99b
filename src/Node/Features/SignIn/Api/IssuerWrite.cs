using System.Collections.Frozen;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>
/// Defines an issuer (an identity provider whose JWTs the cluster accepts), or replaces the one with the same name. It
/// is stored even if its signing keys can't be fetched, so that a user can be locked out while the provider is down.
/// </summary>
internal sealed class IssuerWrite(string name, IssuerDefinition definition) : Write
{
    private FetchedKeys? _fetched;
    private Issuer _issuer = new(name, definition, KeySet.Empty, Error: null);

    /// <summary>
    /// Rejects a caller whose own access expires. It could otherwise define an issuer with its own signing key, and so
    /// keep access after that time.
    /// </summary>
    public static Problem? CheckCaller(Caller? caller) =>
        caller?.Expires is null
            ? null
            : new Problem(
                ProblemCode.Forbidden,
                $"'{caller.Name}' has a credential that expires, so it can't define an issuer"
            );

    /// <summary>
    /// Fetches the provider's signing keys, and then proposes the write, which calls <see cref="Prepare"/>.
    /// </summary>
    public override async ValueTask<Decision> DecideAsync(
        RequestContext request,
        IdempotencyOptions? key,
        Deadline deadline
    )
    {
        var keys = request.Node.Get<IssuerKeys>();

        // The fetch gets half of the remaining time, so that the write can still be stored if the provider hangs.
        _fetched ??= await keys.Fetcher.FetchAsync(definition, deadline.Remaining / 2, deadline.Token);

        // Check and propose one definition at a time, so that no two issuers get the same "iss" claim. This wait needs
        // no timeout, because each request ahead of it ends at its own deadline.
        using (await keys.Definitions.AcquireAsync("", cost: 1, CancellationToken.None))
        {
            // First apply all committed writes, so that Prepare sees every issuer. CatchUpAsync returns null if that
            // succeeded.
            return await Proposals.CatchUpAsync(request, key: null, deadline)
                ?? await base.DecideAsync(request, key, deadline);
        }
    }

    public override Plan Prepare(RequestContext request)
    {
        var issuers = request.Node.Get<IssuerKeys>().Issuers.Current;
        var old = issuers.Named(name);
        var oldRevision = old?.Revision ?? 0;
        if (Rejections.OfIfMatch(request.Options, oldRevision, request.Node.Store.Applied.Revision) is { } changed)
        {
            return Plan.Reject(changed);
        }

        // A new definition does not enable it, because denying a subject or changing a limit sends one too.
        var isDisabled = old is { IsDisabled: true };
        if (!isDisabled && Enabling.IsDisabled(definition.Json))
        {
            const string Detail = "only a restore disables an issuer: remove the field disabled, or delete the issuer";
            return Plan.Reject(Problem.Malformed(Enabling.Field, Detail));
        }

        // If the fetch has failed, the old keys stay valid, but only if they came from the same place.
        var known = old?.Definition.FetchesLike(definition) == true ? old : null;

        // A deletion or a refresh of the keys may overtake this write, so If-Match must be checked again when it is
        // applied. EncodePut makes the issuer's revision the condition of the put. With 0 there is no condition.
        var requiredRevision = request.Options.IfMatch is null ? 0 : oldRevision;

        using var rows = request.ReadRows();
        var stored = request.Options.IfMatch is { Any: false } ? definition : WithHeardDenials(rows, old);
        if (stored.Deny.Count > IssuerDefinition.MaxDenied)
        {
            var detail =
                $"deny would have more than {IssuerDefinition.MaxDenied} subjects with those of other sites: "
                + "to remove theirs, pass the issuer's revision in If-Match";
            return Plan.Reject(new Problem(ProblemCode.Conflict, detail, "deny"));
        }

        // After puts in the fetched keys, or the error of the fetch.
        _issuer = new Issuer(name, stored, known?.Keys ?? KeySet.Empty, Error: null, requiredRevision)
        {
            Withdrawn = known?.Withdrawn ?? [],
            IsDisabled = isDisabled,
        }.After(_fetched!.Value.FailedIfEmpty());
        if (issuers.OfIss(definition.Iss) is { } other && other.Name != name)
        {
            var detail = $"the issuer '{other.Name}' is already defined for '{definition.Iss}': add the rules there";
            return Plan.Reject(new Problem(ProblemCode.Conflict, detail, "issuer"));
        }

        var notices = RevocationNotices.OfChange(request.Node, rows, SystemTables.Issuers, name, _issuer.ToJson());
        return old is null && issuers.All.Length >= IssuerDirectory.MaxIssuers
            ? Plan.Reject(new(ProblemCode.Conflict, $"a cluster may have at most {IssuerDirectory.MaxIssuers} issuers"))
            : Plan.Propose(_issuer.EncodePut(notices));
    }

    /// <summary>Keeps the subjects that another site has denied, which this site's own file does not list.</summary>
    private IssuerDefinition WithHeardDenials(IRowReader rows, Issuer? old)
    {
        var own = new IssuerRow(name, definition.Iss, Audience: "", Denied: []);
        var heard = (old?.Definition.Deny.Except(definition.Deny) ?? [])
            .Where(subject => RevocationNotice.Find(rows, own.IdOfDenial(subject)) is { IsHeard: true })
            .ToList();
        if (heard.Count == 0)
        {
            return definition;
        }

        var json = JsonNode.Parse(definition.Json.GetRawText())!;
        json["deny"] = new JsonArray([.. definition.Deny.Concat(heard).Select(static subject => (JsonNode?)subject)]);
        return definition with
        {
            Json = JsonElement.Parse(json.ToJsonString()),
            Deny = definition.Deny.Concat(heard).ToFrozenSet(StringComparer.Ordinal),
        };
    }

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted { Results: [OperationResult.Written written, ..] } => new IssuerDefined(
                written.Version,
                _issuer with
                {
                    Revision = outcome.Revision,
                }
            ),
            Outcome.Transacted => new Result.Rejected(
                new Problem(ProblemCode.PreconditionFailed, "the issuer was changed concurrently", HeaderNames.IfMatch)
                {
                    Revision = outcome.Revision,
                }
            ),
            _ => throw Expect.Unhandled(outcome),
        };
}

/// <summary>Deletes an issuer, which ends all of its JWTs.</summary>
internal sealed class IssuerDeletion(string name) : CredentialRemoval(SystemTables.Issuers, name, Issuer.Absent(name));
