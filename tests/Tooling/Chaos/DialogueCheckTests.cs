using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Leaderless;
using static RaftCluster.Tests.Chaos.Ops;

namespace RaftCluster.Tests.Chaos;

public sealed class DialogueCheckTests
{
    [Theory]
    [InlineData("a", "q", 4, 0)]
    [InlineData(null, null, 4, 0)]
    [InlineData("a", null, 2, 0)]
    [InlineData("a", null, 4, 1)]
    public void A_question_is_found_once_its_response_was_seen(string? answer, string? question, long at, int found) =>
        Assert.Equal(
            found,
            DialogueChecks
                .QuestionsComeFirst([Read("1-answer", answer, 1, 3), Read("1-question", question, at, 5)])
                .Count()
        );

    [Theory]
    [InlineData("a b d", null, null, false, null)]
    [InlineData("a b c d", null, null, false, null)]
    [InlineData("a b", null, "more", false, null)]
    [InlineData("", "a", "more", false, null)]
    [InlineData("d", "b", null, false, null)]
    [InlineData("b a", "d", null, true, null)]
    [InlineData("a b", null, null, false, nameof(Promise.NothingAcknowledgedIsLost))]
    [InlineData("d", "a", "more", false, nameof(Promise.NothingAcknowledgedIsLost))]
    [InlineData("d a", null, "more", true, nameof(Promise.NothingAcknowledgedIsLost))]
    [InlineData("b a d", null, null, false, nameof(Promise.ListsAreInOrder))]
    [InlineData("b d", "b", null, false, nameof(Promise.ListsAreInOrder))]
    [InlineData("a b d e", null, null, false, nameof(Promise.NothingComesFromNowhere))]
    public void A_page_has_the_rows_of_its_range_in_order(
        string keys,
        string? after,
        string? next,
        bool descends,
        string? broken
    )
    {
        var rows = keys.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(key => (key, "v", 1L));
        var page = List("", 8, 9, 0, [.. rows]) with
        {
            Expected = after,
            Result = next,
            Filter = descends ? ListeningClient.Descending : null,
        };

        var found = DialogueChecks.ListsAreWhole([
            Write("a", "v", 0, 1),
            Write("b", "v", 0, 1),
            Write("c", "v", 0, 1).Unknown(),
            Write("d", "v", 0, 1),
            Write("e", "v", 0, 1).Failed(),
            page,
        ]);

        Assert.Equal(broken, found.SingleOrDefault()?.Promise.ToString());
    }
}
