using System.Text.Json;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Hides the hashes of passwords in the rows of <see cref="SystemTables.Tokens"/>, because a password could be guessed
/// from its hash. The hash of a random secret gives nothing away, and stays.
/// </summary>
internal static class PasswordHashes
{
    public static ReadOnlyMemory<byte> Remove(ReadOnlyMemory<byte> row)
    {
        // The row was read without its value.
        if (row.IsEmpty)
        {
            return row;
        }

        using var token = JsonDocument.Parse(row);
        // Only a token with a password has a salt.
        if (!token.RootElement.TryGetProperty("salt", out _))
        {
            return row;
        }

        return JsonText.Write(json =>
        {
            json.WriteStartObject();
            foreach (var member in token.RootElement.EnumerateObject())
            {
                if (member.Name is not ("sha256" or "salt" or "rounds"))
                {
                    member.WriteTo(json);
                }
            }

            json.WriteEndObject();
        });
    }
}
