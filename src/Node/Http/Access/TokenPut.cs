using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Http.Access;

/// <summary><c>PUT /v1/tokens/{name}</c>: creates a token, or replaces the one with that name.</summary>
internal static class TokenPut
{
    private const int MaxBodyLength = 64 << 10;
    public const int MaxScopes = 64;

    public static async ValueTask RespondAsync(Call call)
    {
        var problem =
            TokenPath.Read(call, out var name) ?? call.Query.RejectUnknown() ?? TokenPath.RejectOptions(call.Options);
        // This name is reserved for the tokens from the administrators' file.
        problem ??=
            name == Authenticator.FileTokenName
                ? Problem.Malformed(
                    "name",
                    $"the token name '{name}' is reserved: the audit log uses it for the "
                        + "tokens in --admin-token-file; choose another name"
                )
                : null;
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, MaxBodyLength);
        if (request is null)
        {
            return;
        }

        // The new token must not outlive the caller's own, or have a scope that ends in "*", which is no wildcard.
        problem = Read(request.Json, call.Api.Consensus.Clock.GetUtcNow(), out var row, out var secret) is { } fault
            ? Rejections.OfInput(fault)
            : call.Caller?.RequireNoLaterExpiry(row) ?? TokenWrite.CheckScopes(call, name, row);
        if (problem is not null)
        {
            await call.RejectAsync(problem);
            return;
        }

        var write = new TokenWrite(name, row, secret) { IsCopy = request.Body.AsSpan().SequenceEqual(row.ToJson()) };
        await WritePath.RunAsync(call, write, request.Body);
    }

    // Parses the body. A client may send the SHA-256 of its own secret. Otherwise a secret is generated, and returned
    // in "secret". The reader collects the first error in its Fault.
    private static ValidationError? Read(JsonElement json, DateTimeOffset now, out TokenRow row, out string? secret)
    {
        row = null!;
        secret = null;
        var reader = new ObjectReader(json);
        var role = ReadRole(reader);
        var right = Rights.Read(role) ?? Right.None;
        var scopes = ReadScopes(reader);
        if (!scopes.IsEmpty && right is not (Right.Read or Right.Write))
        {
            reader.Fail(
                "on",
                right == Right.Site
                    ? "is not allowed with the role site: such a token has access to the tables "
                        + "that are shared with the site that it is named after"
                    : $"limits a token to certain rows, so it requires the role read or write, not {role}"
            );
        }

        var hash = ReadSecretHash(reader);

        var expires = ReadExpiry(reader, now);
        var limits = CallerLimits.Read(reader);
        // "without" lists the parts of the API that the token may not use.
        var without = Capabilities.ReadWithout(reader);
        if (right == Right.Site && !limits.IsEmpty)
        {
            reader.Fail("limits", TokenChange.NotForSites);
        }

        var isRoleImplicit = reader.Flag("implicit");
        if (isRoleImplicit && right != Right.Monitor)
        {
            reader.Fail("implicit", "applies only to the role monitor");
        }

        reader.End();
        if (reader.Fault is not null)
        {
            return reader.Fault;
        }

        secret = hash is null ? TokenRow.NewSecret() : null;
        row = new TokenRow(right, scopes, [.. hash is null ? TokenRow.HashOf(secret) : Convert.FromHexString(hash)])
        {
            Expires = expires,
            Limits = limits,
            Without = without,
            IsRoleImplicit = isRoleImplicit,
        };
        return null;
    }

    private static string? ReadRole(ObjectReader reader)
    {
        var role = reader.Text("role");
        if (reader.Fault is null && Rights.Read(role) is null)
        {
            var roles = string.Join(", ", Rights.Names);
            reader.Fail(
                "role",
                role is null ? $"is missing: specify one of {roles}" : $"must be one of {roles}, not '{role}'"
            );
        }

        return role;
    }

    private static string? ReadSecretHash(ObjectReader reader)
    {
        var hash = reader.Text("sha256");
        if (hash is not null && (hash.Length != 64 || !hash.All(char.IsAsciiHexDigitLower)))
        {
            reader.Fail("sha256", "must be the SHA-256 of the secret, as 64 lower-case hexadecimal digits");
        }

        return hash;
    }

    // Reads the end of the token's life from "ttl" or "expires". Null means never, or an error in the reader.
    private static DateTimeOffset? ReadExpiry(ObjectReader reader, DateTimeOffset now)
    {
        var ttl = reader.Text("ttl");
        var expires = reader.Text("expires");
        if (ttl is not null && expires is not null)
        {
            reader.Fail("ttl", "can't be combined with expires: specify one of them");
        }
        else if (ttl is not null)
        {
            if (Duration.TryParse(ttl, out var time) && time >= TimeSpan.FromSeconds(1))
            {
                // Round down to milliseconds.
                return DateTimeOffset.FromUnixTimeMilliseconds((now + time).ToUnixTimeMilliseconds());
            }

            reader.Fail("ttl", "must be a duration from 1s to 365d, such as 8h");
        }
        else if (expires is not null)
        {
            if (Measures.TryReadMoment(expires, out var end) && end > now)
            {
                return end;
            }

            reader.Fail("expires", end == default ? $"is not {Measures.MomentForm}" : "must be in the future");
        }

        return null;
    }

    // Reads "on": the tables or key prefixes to which the token is limited. Empty means no limit.
    private static ImmutableArray<Scope> ReadScopes(ObjectReader reader)
    {
        if (reader.Optional("on") is not { } list)
        {
            return [];
        }

        if (list.ValueKind != JsonValueKind.Array || list.GetArrayLength() is 0 or > MaxScopes)
        {
            reader.Fail(
                "on",
                $"must be a list of 1 to {MaxScopes} tables or key prefixes, such as "
                    + "\"kv/app/\"; omit it to give the token access to all rows"
            );
            return [];
        }

        var read = ImmutableArray.CreateBuilder<Scope>();
        foreach (var item in list.EnumerateArray())
        {
            Scope scope = null!;
            var error =
                item.ValueKind == JsonValueKind.String
                    ? Scope.Read(item.GetString()!, out scope) ?? TableChecks.Check("its table", scope.Table)?.Detail
                    : $"is {ColumnTypes.Describe(item)}: a string is expected";
            if (error is not null)
            {
                reader.Fail(JsonPaths.Item("on", read.Count), error);
                return [];
            }

            read.Add(scope);
        }

        return read.ToImmutable();
    }
}
