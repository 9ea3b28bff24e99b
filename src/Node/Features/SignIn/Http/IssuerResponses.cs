using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>
/// Writes the responses about issuers: the identity providers whose JWTs the cluster accepts. <c>keyIds</c> lists the
/// keys that verify an issuer's JWTs.
/// </summary>
internal static class IssuerResponses
{
    public static ValueTask WriteAsync(Call call, IssuerFound found)
    {
        call.SetHeaders(StatusCodes.Status200OK, found.Revision);
        return call.EndJsonAsync(json => WriteMembers(json, found.Issuer));
    }

    public static ValueTask WriteAsync(Call call, IssuerDefined defined)
    {
        RowResponses.SetWritten(call, defined.Issuer.Revision, defined.Version);
        return call.EndJsonAsync(json => WriteMembers(json, defined.Issuer));
    }

    public static ValueTask WriteAsync(Call call, IssuersListed listed)
    {
        call.SetHeaders(StatusCodes.Status200OK, listed.Revision);
        return call.EndJsonAsync(json =>
        {
            json.WriteNumber("revision", listed.Revision);
            json.WriteStartArray("items");
            foreach (var issuer in listed.Items)
            {
                json.WriteStartObject();
                WriteMembers(json, issuer);
                json.WriteEndObject();
            }

            json.WriteEndArray();
        });
    }

    private static void WriteMembers(Utf8JsonWriter json, Issuer issuer)
    {
        json.WriteString("name", issuer.Name);
        issuer.Definition.WriteMembers(json);
        json.WriteStartArray("keyIds");
        foreach (var id in issuer.Keys.Keys.Select(static key => key.Id ?? "").Order(StringComparer.Ordinal))
        {
            json.WriteStringValue(id);
        }

        json.WriteEndArray();
        Enabling.WriteField(json, issuer.IsDisabled);
        if (issuer.Error is not null)
        {
            json.WriteString("error", issuer.Error);
        }

        json.WriteNumber("revision", issuer.Revision);
    }
}
