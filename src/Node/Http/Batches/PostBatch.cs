using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Http.Batches;

/// <summary>
/// <c>POST /v1/batch</c>: many writes in one request, which are proposed together and in order, and succeed or fail
/// individually. The overhead of a request is paid once for all of them.
/// </summary>
internal static partial class PostBatch
{
    public static async ValueTask RespondAsync(Call call)
    {
        var problem = call.Query.RejectUnknown() ?? RejectHeaders(call.Options);
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, RequestBody.MaxLength);
        if (request is null)
        {
            return;
        }

        problem = BatchWrite.Read(request.Json, call.Api.Options.MaxValue, out var items, call.IsFromSite) is { } fault
            ? Rejections.OfInput(fault)
            : await AdmitAsync(call, items);
        if (problem is not null)
        {
            await call.RejectAsync(problem);
            return;
        }

        // Each operation counts as a request against the caller's rate limit, and each item as at least one.
        call.Account?.ChargeOperations(items.Sum(static item => Math.Max(1, item.Input.OperationCount)));

        // A batch of shared rows may have to go to their home site, or wait for a first attempt at another site.
        await (
            call.Api.SharedRows.TryBatchAtHome(call, items, request.Body)
            ?? BatchWrite.RunAsync(call, items, request.Body).AsTask()
        );
    }

    /// <summary>Returns why a valid batch must not run now, or null.</summary>
    private static async ValueTask<Problem?> AdmitAsync(Call call, BatchItem[] items)
    {
        // Report the keys for the statistics of the busiest keys.
        foreach (var item in items)
        {
            call.Touch(item.Input);
        }

        // The client's session has used other sites (clusters that share tables). Wait until the writes that it saw
        // there have been replicated here.
        if (call.Options.OtherSites is not null)
        {
            var tables = items.SelectMany(static item => item.Input.Tables()).Select(static named => named.Table);
            if (await call.Api.Sites.Sessions.WaitAsync(call, tables.Distinct()) is { } notReplicated)
            {
                return notReplicated;
            }
        }

        // The caller's JWT may have expired while the body arrived. It may still write then, but gets no rows.
        if (Array.Exists(items, static item => item.Input.HasReads))
        {
            return call.RejectIfExpired() ?? call.AdmitRead();
        }

        // A batch that only compares rows counts against the caller's rate limit on reads too.
        return Array.Exists(items, static item => !item.Input.If.IsEmpty) ? call.AdmitRead() : null;
    }

    /// <summary>Writes the response, which is 200 even if items have failed: each item has its own status.</summary>
    public static ValueTask WriteResponseAsync(Call call, Result.Batched batch)
    {
        var (revision, items, decisions) = batch;
        call.SetHeaders(StatusCodes.Status200OK, revision);
        return call.EndJsonAsync(json =>
        {
            json.WriteNumber("revision", revision);
            json.WriteStartArray("items");
            for (var at = 0; at < items.Length; at++)
            {
                json.WriteStartObject();
                Write(json, call, items[at], decisions[at]);
                json.WriteEndObject();
            }

            json.WriteEndArray();
        });
    }

    /// <summary>
    /// Responds to a batch that a change of leader has interrupted. It merges the earlier decisions with the new
    /// leader's response to the remainder: the items that were still undecided.
    /// </summary>
    public static ValueTask WriteMergedResponseAsync(Call call, BatchRemainder remainder, int status, byte[] body)
    {
        // The depth of the rows was checked when they were written, and must not fail the response now.
        using var response = JsonDocument.Parse(body, new JsonDocumentOptions { MaxDepth = int.MaxValue });
        var (revision, items, decisions) = remainder.ToResult(call);
        JsonElement[]? results = null;
        if (status == StatusCodes.Status200OK)
        {
            results = [.. response.RootElement.GetProperty("items").EnumerateArray()];
            revision = Math.Max(revision, response.RootElement.GetProperty("revision").GetInt64());
        }
        else
        {
            // The forwarder has copied the leader's status, but that error is only the remainder's, not the batch's.
            call.SetHeaders(StatusCodes.Status200OK, revision);
        }

        return call.EndJsonAsync(json =>
        {
            json.WriteNumber("revision", revision);
            json.WriteStartArray("items");
            foreach (var item in items)
            {
                var sentAt = Array.IndexOf(remainder.Open, item);
                if (sentAt < 0)
                {
                    json.WriteStartObject();
                    Write(json, call, item, decisions[item.Number]);
                    json.WriteEndObject();
                    continue;
                }

                // An error for the whole remainder holds for each of its items.
                var text =
                    results?[sentAt].GetRawText() ?? $$"""{"status":{{status}},"problem":{{response.RootElement}} }""";
                var isError = results is null || results[sentAt].TryGetProperty("problem", out _);
                json.WriteRawValue(isError ? WithClientPaths(text, remainder.Open) : text, skipInputValidation: true);
            }

            json.WriteEndArray();
        });
    }

    /// <summary>The leader's errors name an item by its position in the remainder.</summary>
    private static string WithClientPaths(string error, BatchItem[] sent) =>
        ItemPosition()
            .Replace(
                error,
                found =>
                    sent.ElementAtOrDefault(int.Parse(found.ValueSpan, CultureInfo.InvariantCulture))
                        ?.Number.ToString(CultureInfo.InvariantCulture)
                    ?? found.Value
            );

    [GeneratedRegex("""(?<="(field|detail)":"items\[)[0-9]{1,4}(?=\])""")]
    private static partial Regex ItemPosition();

    /// <summary>Writes one item's status, with its error, its position in the log, or its result.</summary>
    private static void Write(Utf8JsonWriter json, Call call, BatchItem item, Decision decision)
    {
        var (problem, outcome, isReplayed) = BatchWrite.Conclude(call, item, decision);
        if (isReplayed)
        {
            json.WriteBoolean("replayed", true);
        }

        if (problem is not null)
        {
            var status = HttpCodes.StatusOf(problem.Code);
            json.WriteNumber("status", status);
            json.WritePropertyName("problem");
            call.WriteProblem(
                json,
                item.WithItemPath(problem),
                status,
                problem.Revision ?? call.Api.Store.Applied.Revision
            );
        }
        else if (outcome is null)
        {
            // With the durability "leader", the item is on the leader's disk but not applied yet, so it has no outcome.
            var accepted = (Proposal.Accepted)decision.Proposal!;
            json.WriteNumber("status", StatusCodes.Status202Accepted);
            json.WriteBoolean("accepted", true);
            json.WriteNumber("index", accepted.Index);
            json.WriteNumber("term", accepted.Term);
        }
        else
        {
            json.WriteNumber(
                "status",
                item.CreatedRow(outcome) ? StatusCodes.Status201Created : StatusCodes.Status200OK
            );
            item.Write(json, outcome);
        }
    }

    private static Problem? RejectHeaders(RequestOptions options)
    {
        if (options.IdempotencyKey is not null)
        {
            return Problem.Malformed(
                HeaderNames.IdempotencyKey,
                "the Idempotency-Key header is not allowed on a batch: set idempotencyKey on each item instead"
            );
        }

        return null;
    }
}
